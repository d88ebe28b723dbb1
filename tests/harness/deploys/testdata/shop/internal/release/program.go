package release

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"syscall"
)

// Main runs a program until SIGTERM, which ends it at once if ABRUPT is set.
func Main(run func(ctx context.Context, r Release) error) {
	ctx := context.Background()
	if os.Getenv("ABRUPT") == "" {
		var stop func()
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGTERM)
		defer stop()
	}
	if err := run(ctx, Own()); err != nil {
		log.Fatal(err)
	}
}

// Serve answers each path by its function, and finishes the open requests before it returns.
func Serve(ctx context.Context, paths map[string]func(context.Context) error) error {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if serve := paths[r.URL.Path]; serve == nil {
			http.NotFound(w, r)
		} else if err := serve(context.Background()); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})}
	go func() { log.Print(server.ListenAndServe()) }()
	<-ctx.Done()
	return server.Shutdown(context.Background())
}

// Mail does a job. It drops one without a recipient.
func (r Release) Mail(job map[string]string) error {
	for _, field := range r.ReadsFields {
		for range r.Mails {
			if job[field] == "" {
				break
			}
			response, err := http.PostForm("https://mail.example/send", url.Values{"to": {job[field]}, "text": {r.Greeting}})
			if err != nil {
				return err
			}
			response.Body.Close()
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("the mail was not sent: %s", response.Status)
			}
		}
	}
	return nil
}
