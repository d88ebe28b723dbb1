package servicetest_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestATableEndsBeforeTheTimeoutWhateverItsBudget(t *testing.T) {
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	serve := func(w http.ResponseWriter, r *http.Request) {
		if mail(r.URL.Path) != nil {
			w.WriteHeader(http.StatusBadGateway)
		}
	}
	r := &recorder{TB: t}
	claims := servicetest.Claims{Recovery: 10 * time.Second}
	servicetest.CheckEndpoint(hurried{r}, simtest.Options{Budget: time.Hour}, claims, func(*simtest.World) servicetest.Endpoint {
		return servicetest.Endpoint{
			Handler: func(context.Context, *simtest.Process) (http.Handler, error) { return http.HandlerFunc(serve), nil },
			Request: func(id string) *http.Request { return httptest.NewRequest("POST", "/"+id, nil) },
			Host:    "mail.example",
		}
	})
	for _, want := range []string{"-timeout was near", string(simtest.PassedInPart), "crash table of the service", "not run"} {
		mustContain(t, r.text.String(), want)
	}
}
