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
	for _, outcome := range report.CrashTable.Endings {
		fmt.Println(outcome.Line)
	}
	// Output:
	// POST mail.example/welcome is repeated when: no fault
	// POST mail.example/welcome is repeated when: shutdown
	// POST mail.example/welcome is repeated when: slow call to mail.example
	// POST mail.example/welcome is missing when: failed call to mail.example
	// POST mail.example/welcome is repeated when: unknown result of api
	// POST mail.example/welcome is repeated when: unknown result of mail.example
	// POST mail.example/welcome is repeated when: crash
}
