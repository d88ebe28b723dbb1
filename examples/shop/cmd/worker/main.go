// Worker mails a receipt for each payment.
package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/examples/shop"
)

func main() {
	shop.Main(func(ctx context.Context, _ *mongo.Database, eng *engine.Engine) error {
		subscription := engine.SubscribeOptions{OffsetReset: engine.Earliest, MaxRetries: 100, RetryDelay: 10 * time.Second, RetryMultiplier: 1}
		if _, err := shop.Paid.Subscribe(ctx, eng, subscription, mail); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
}

func mail(_ context.Context, event engine.Event[shop.Payment]) error {
	client := http.Client{Timeout: 5 * time.Second}
	response, err := client.PostForm("https://mail.example/send", url.Values{"receipt": {event.Data.ID}})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK && os.Getenv("BUG") != "lost-mail" {
		return fmt.Errorf("the mail was not sent: %s", response.Status)
	}
	return nil
}
