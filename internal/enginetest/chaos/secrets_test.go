package chaos

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

func TestTheSecretsOfAServicesURLsAreMasked(t *testing.T) {
	redact.RememberEnvironment(urlSecrets([]string{
		"PAY_URL=https://pay.example/v1?api_key=made-up-1&currency=dollars&sig=made%2Fup-2",
		"node worker.mjs --maps 'https://maps.example/?key=made-up-3' --fast",
		"CHAT=https://hooks.chat.example/services/T1/B2/MadeUpTokenOfAWebhook4",
		"OWN=https://shop.example/webhooks/payment-intent-succeeded",
	}))
	got := redact.Known("made-up-1 made/up-2 made%2Fup-2 made-up-3 MadeUpTokenOfAWebhook4 dollars payment-intent-succeeded")
	if want := "xxxxx xxxxx xxxxx xxxxx xxxxx dollars payment-intent-succeeded"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
