package redact

import (
	"fmt"
	"strings"
	"testing"
)

func TestSecretsAreMaskedAndTheRestIsKept(t *testing.T) {
	for _, form := range []string{
		"mongodb://me:$@a:1,b:2/shop?w=1", "mongodb+srv://me:$@a", "mongdb://me:$@a",
		"mongodb:/me:$@a", "mongodb//me:$@a", "me:$@a:1", "redis://:$@a",
		"mongodb://a:1/?tlsCertificateKeyFilePassword=$&w=1",
		"mongodb://me:$@a/?w=1&SSLCLIENTCERTIFICATEKEYPASSWORD=$",
		"mongodb://a/?authMechanismProperties=$",
		"mongodb://me@a:1/", "mongodb://a:1/?replicaSet=rs", "container=mongo:8", "",
	} {
		for _, secret := range []string{"hunter2", "p%40ss", "a@b", "a/b?c", "a:b", "a b", `a'"b`} {
			uri, want := strings.ReplaceAll(form, "$", secret), strings.ReplaceAll(form, "$", Mask)
			if got := URI(uri); got != want {
				t.Errorf("URI(%q) = %q, want %q", uri, got, want)
			}
			var known []string
			if strings.Contains(uri, " ") || strings.HasPrefix(uri, "me:") {
				known = []string{uri}
			}
			if got := Text("run '"+uri+"' as me@home", known...); got != "run '"+want+"' as me@home" {
				t.Errorf("Text with %q = %q", uri, got)
			}
		}
	}
}

func TestConnectionStringsThatAreNoURLsAreMasked(t *testing.T) {
	for _, form := range []string{
		"open shop:$@tcp(db:3306)/app?tls=true: refused", "shop:$@unix(/run/mysql.sock)/app", "shop:$@/app", "host=db password=$ user=shop",
	} {
		for _, secret := range []string{"hunter2", "a@b", "a:b"} {
			if got, want := Text(strings.ReplaceAll(form, "$", secret)), strings.ReplaceAll(form, "$", Mask); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
	const plain = "to:ada@mail.example, shop@tcp(db:3306)/app, the password is wrong"
	if got := Text(plain); got != plain {
		t.Error(got)
	}
}

func TestALoggedPasswordIsMasked(t *testing.T) {
	if got := Log("tried p@ss, p%40ss", "mongodb://me:p%40ss@a"); got != "tried xxxxx, xxxxx" {
		t.Error(got)
	}
}

func TestAURLEndsWithItsFieldOfJSON(t *testing.T) {
	const text = `{"link":"http://api:8080/r","to":"ada@x.org","db":"redis://u:%s@db"}`
	if got := Text(fmt.Sprintf(text, "secret")); got != fmt.Sprintf(text, Mask) {
		t.Error(got)
	}
}

func TestASecretIsMaskedBesideItsName(t *testing.T) {
	for _, form := range []string{
		"STRIPE_SECRET_KEY=% PORT=80 ./worker", "PGPASSWORD='%' psql", `--worker "API_KEY=% ./worker"`, "--worker=DB_PASS=%",
		"GET https://bank.example/charges?api_key=%&n=1", "https://bank.example/a?n=1&sig=%",
		"worker --api-key % --fast", "worker -v --token=%", `{"user":"ada","password":"%"}`, "Authorization: Bearer %",
		"curl -H 'X-Api-Key: %'",
	} {
		if got, want := Text(strings.ReplaceAll(form, "%", "abc")), strings.ReplaceAll(form, "%", Mask); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := Text("charged with sk_test_" + "madeUpForThisTest."); got != "charged with xxxxx." {
		t.Error(got)
	}
}

func TestCommandsAndPlansWithoutSecretsStayUsable(t *testing.T) {
	for _, text := range []string{
		"PWD=/src TOKEN_FILE=/run/token API_KEY=$KEY ./worker --uri-env MONGO --token --fast",
		"--key is empty; --no-key selects the events without a key",
		"fault crash process=a point=redis.set.token key=lock", `{"idempotency_key":"order-1","key":"a"}`,
	} {
		if got := Text(text); got != text {
			t.Errorf("got %q, want %q", got, text)
		}
	}
}

func TestARememberedSecretIsMaskedWithoutItsName(t *testing.T) {
	RememberCommand(`API_KEY='first one' ./worker --password second-one --db postgres://me:third%2Fone@db --name plain-one`)
	RememberEnvironment([]string{"SIGNING_KEY=fourth-one\nfifth-one", "CACHE=redis://:sixth-one@cache", "HOME=/home/plain", "PIN_TOKEN=1"})
	got := Known("first one, second-one, third/one, fifth-one, sixth-one; plain-one /home/plain 1")
	if want := "xxxxx, xxxxx, xxxxx, xxxxx, xxxxx; plain-one /home/plain 1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
