package messaging

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/smtp"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	gosmtp "github.com/emersion/go-smtp"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simsmtp"
)

const mailAddress, sender = "mail.example:587", "shop@example.com"

var recipients = []string{"buyer@example.com"}

func sendMail(message string) error {
	return smtp.SendMail(mailAddress, smtp.PlainAuth("", "shop", "secret", "mail.example"), sender, recipients, []byte(message))
}

// mailed returns what the server has after a process has run, and the error of that.
func mailed(t *testing.T, plan string, options simsmtp.Options, send func() error) ([]simsmtp.Mail, error) {
	t.Helper()
	var server *simsmtp.Server
	var result *error
	play(t, plan, func(w *simtest.World) {
		server = simsmtp.New(w, options)
		result = once(w, func(context.Context) error { return send() })
	})
	return server.Mails(), *result
}

func TestWhatAFaultDoesToAMail(t *testing.T) {
	const send = " process=app point=smtp.send.mail.example"
	for _, c := range []struct {
		plan  string
		mails int
		err   string
	}{
		{"", 1, "<nil>"},
		{"fault stall position=before span=1m" + send, 1, "<nil>"},
		{"fault refuse position=before span=1m" + send, 0, "451"},
		{"fault lose-request position=before" + send, 0, "reset"},
		{"fault crash position=before" + send, 0, "has not returned"},
		{"fault lose-reply position=unanswered" + send, 1, "reset"},
		{"fault lose-request position=before process=app point=smtp.hello", 0, "EOF"}, // of HELO, which the client tries next
		{"fault lose-request position=before process=app point=smtp.quit", 1, "reset"},
	} {
		large := strings.Repeat("a line of many packets ", 10_000)
		mails, err := mailed(t, c.plan, simsmtp.Options{Addr: mailAddress}, func() error { return sendMail(large) })
		if len(mails) != c.mails || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%q: %d mails and %v, want %d and %s", c.plan, len(mails), err, c.mails, c.err)
		}
	}
}

func TestLogins(t *testing.T) {
	options := simsmtp.Options{Addr: "mail.example:465", Username: "shop", Password: "secret"}
	for _, c := range []struct {
		login sasl.Client
		want  string
	}{
		{sasl.NewPlainClient("", "shop", "secret"), "<nil>"},
		{sasl.NewLoginClient("shop", "secret"), "<nil>"},
		{sasl.NewPlainClient("", "shop", "wrong"), "Authentication failed"},
		{sasl.NewLoginClient("other", "secret"), "Authentication failed"},
		{nil, "authenticate first"},
	} {
		mails, err := mailed(t, "", options, func() error {
			return gosmtp.SendMailTLS(options.Addr, c.login, sender, recipients, strings.NewReader("hello"))
		})
		if !strings.Contains(fmt.Sprint(err), c.want) || (len(mails) == 1) != (err == nil) {
			t.Errorf("%T: %d mails and %v, want %s", c.login, len(mails), err, c.want)
		}
	}
}

func TestAMailIsDecoded(t *testing.T) {
	const message = `Subject: =?utf-8?q?Gr=C3=BC=C3=9Fe?=
Content-Type: multipart/alternative; boundary=b

--b
Content-Transfer-Encoding: quoted-printable

ord=
er 7
--b
Content-Transfer-Encoding: base64

PGI+NzwvYj4=
--b--
`
	mails, err := mailed(t, "", simsmtp.Options{Addr: mailAddress}, func() error { return sendMail(message) })
	if err != nil || len(mails) != 1 {
		t.Fatal(mails, err)
	}
	if m := mails[0]; m.From != sender || m.To[0] != recipients[0] || m.Subject != "Grüße" || m.Body != "order 7\n<b>7</b>" {
		t.Errorf("got %q", m)
	}
}

// The setup signs in with a mailed code.
func TestSetupIsPaidOnceAlthoughItReadsAMail(t *testing.T) {
	report, err := servicetest.Explore(only(faults.Crash), func(w *simtest.World) servicetest.Service {
		server := simsmtp.New(w, simsmtp.Options{Addr: mailAddress})
		api := func(context.Context, *simtest.Process) error {
			return http.ListenAndServe("", http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/code" && sendMail("Subject: "+rand.Text()+"\n\nyour code") != nil {
					out.WriteHeader(http.StatusBadGateway)
				}
			}))
		}
		signIn := func(_ context.Context, client *http.Client) error {
			if _, err := client.PostForm("http://api/code", nil); err != nil {
				return err
			}
			mails := server.Mails()
			if len(mails) != 1 {
				return fmt.Errorf("got %d mails", len(mails))
			}
			_, err := client.PostForm("http://api/login/"+mails[0].Subject, nil)
			return err
		}
		return servicetest.Service{
			Funcs: map[string]func(context.Context, *simtest.Process) error{"api": api}, Setup: signIn, SetupOnce: true,
			Requests: []servicetest.Request{{Method: "POST", URL: "http://api/notes"}}, Recovery: 5 * time.Second,
		}
	})
	if err != nil || report.Status == simtest.Failed || !strings.Contains(report.CrashTable.String(), "The runs begin as after a restart") {
		t.Fatal(err, report)
	}
}
