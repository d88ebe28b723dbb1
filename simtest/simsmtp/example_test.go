package simsmtp_test

import (
	"context"
	"errors"
	"net/smtp"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simsmtp"
)

// The search finds that a restart after a lost reply sends the receipt again.
func Example() {
	var t *testing.T // that of your test
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		server := simsmtp.New(w, simsmtp.Options{})
		w.Go("shop", func(context.Context, *simtest.Process) error {
			message := []byte("Subject: Your receipt\r\n\r\nThank you.")
			return smtp.SendMail(server.Addr(), nil, "shop@example.com", []string{"buyer@example.com"}, message)
		})
		w.Always("at most one receipt", func() error {
			if len(server.Mails()) > 1 {
				return errors.New("the receipt is repeated")
			}
			return nil
		})
	})
}
