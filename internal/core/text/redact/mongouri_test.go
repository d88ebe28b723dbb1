package redact_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

func TestCheckMongoURIRefusesAnUnescapedAtInThePassword(t *testing.T) {
	for uri, want := range map[string]error{
		"mongodb://db.invalid/shop":                                nil,
		"mongodb://u:p%40ss@db.invalid/shop":                       nil,
		"mongodb://u:p@db.invalid/?tls=true&appName=@shop@":        nil,
		"mongodb://u:p@db.invalid/?tlsCAFile=/home/a@b/ca.pem&w=1": nil,
		"mongodb://u:p@ss@db.invalid/shop":                         redact.ErrUnescapedAt,
		"mongodb://u:p@ss/word@db.invalid/shop":                    redact.ErrUnescapedAt,
		"mongodb://u:p@ss/?w=1@db.invalid/shop?appName=x":          redact.ErrUnescapedAt,
		"mongodb://u:p@s?s&appName=x@db.invalid":                   redact.ErrUnescapedAt,
		"mongodb+srv://u:p@s.s.invalid?word@db.invalid":            redact.ErrUnescapedAt,
	} {
		if got := redact.CheckMongoURI(uri); got != want {
			t.Errorf("%s: got %v, want %v", uri, got, want)
		}
	}
}
