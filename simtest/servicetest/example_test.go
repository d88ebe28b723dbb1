package servicetest_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// This API ignores an error of its mail, and does not recognize a request that is sent again. In a
// test, call Check, and name your main packages in Service.Programs.
func Example() {
	signUp := func(http.ResponseWriter, *http.Request) {
		if response, err := http.Post("http://mail.example/welcome", "text/plain", nil); err == nil {
			response.Body.Close()
		}
	}
	api := func(ctx context.Context, _ *simtest.Process) error {
		go http.ListenAndServe(":80", http.HandlerFunc(signUp))
		<-ctx.Done()
		return nil
	}
	report, err := servicetest.Explore(simtest.Options{}, func(*simtest.World) servicetest.Service {
		return servicetest.Service{
			Funcs:    map[string]func(context.Context, *simtest.Process) error{"api": api},
			Requests: []servicetest.Request{servicetest.Post("http://api/users", `{"name": "Ada"}`)},
			Hosts:    []string{"mail.example"},
			Recovery: 10 * time.Second,
		}
	})
	if err != nil {
		log.Fatal(err)
	}
	for _, finding := range report.CrashTable.Findings {
		fmt.Println(finding.Known)
	}
	// This prints:
	// POST /users loses POST mail.example/welcome when: failed call or rarer
	// a repeat of POST /users affects POST mail.example/welcome when: no fault or rarer
}
