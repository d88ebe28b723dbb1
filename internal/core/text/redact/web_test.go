package redact

import "testing"

func TestTheSecretsOfAServicesURLsAreMasked(t *testing.T) {
	RememberEnvironment([]string{
		"PAY_URL=https://pay.example/v1?api_key=made-up-1&currency=dollars&sig=made%2Fup-2",
		"CHAT=https://hooks.chat.example/services/T1/B2/MadeUpTokenOfAWebhook4",
		"OWN=https://shop.example/webhooks/payment-intent-succeeded",
	})
	RememberCommand("node worker.mjs --maps 'https://maps.example/?key=made-up-3' --fast")
	got := Known("made-up-1 made/up-2 made%2Fup-2 made-up-3 MadeUpTokenOfAWebhook4 dollars payment-intent-succeeded")
	if want := "xxxxx xxxxx xxxxx xxxxx xxxxx dollars payment-intent-succeeded"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAURLThatWasNeverRememberedLosesItsSecrets(t *testing.T) {
	for text, want := range map[string]string{
		`Get "https://maps.example/geo?q=Oslo&key=NotARealKey0123456789": EOF`: `Get "https://maps.example/geo?q=Oslo&key=xxxxx": EOF`,
		"POST https://hooks.chat.example/T1/AnotherInventedToken5 failed":      "POST https://hooks.chat.example/T1/xxxxx failed",
		"GET http://cache.example/get?key=order-7":                             "GET http://cache.example/get?key=order-7",
		"https://pay.example/?idempotency_key=0123456789abcdefgh":              "https://pay.example/?idempotency_key=0123456789abcdefgh",
	} {
		if got := Text(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
