// Package application has one bug in each of two steps. Both show in one run and in one line.
// The repeat of one step is a minor finding.
package application

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

func serve(ctx context.Context, _ *simtest.Process) error {
	routes := http.NewServeMux()
	routes.HandleFunc("/welcome", func(http.ResponseWriter, *http.Request) { _ = mail("/welcome") })
	routes.HandleFunc("/invoice", func(http.ResponseWriter, *http.Request) { _ = mail("/invoice") })
	go http.ListenAndServe(":80", routes)
	<-ctx.Done()
	return nil
}

func mail(path string) error {
	answer, err := http.Post("http://mail.example"+path, "", nil)
	if err != nil {
		return err
	}
	return answer.Body.Close()
}

func TestMails(t *testing.T) {
	servicetest.Check(t, simtest.Options{Quick: true}, func(*simtest.World) servicetest.Service {
		return servicetest.Service{
			Funcs:    map[string]func(context.Context, *simtest.Process) error{"api": serve},
			Requests: []servicetest.Request{servicetest.Post("http://api/welcome", ""), servicetest.Post("http://api/invoice", "")},
			Hosts:    []string{"mail.example"},
			Recovery: 5 * time.Second,
			Known:    []string{"a repeat of POST /welcome affects POST mail.example/welcome"},
		}
	})
}
