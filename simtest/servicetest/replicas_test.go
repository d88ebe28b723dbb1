//go:build fencepost_integration

package servicetest_test

// A flow whose requests go to several replicas.

import (
	"context"
	"os"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestEachReplicaServesEachStep(t *testing.T) {
	wantOnlyInFaulty(t, only(), func(fixed bool) opener {
		return func(w *simtest.World) servicetest.Service {
			cached := map[string]string{} // by replica
			s := sendingOnce(flowing{
				serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
					replica, _ := os.Hostname()
					if path != "/text" {
						delete(cached, replica)
						return db.Set(ctx, "text", path[1:], 0).Result()
					}
					if fixed || cached[replica] == "" {
						cached[replica] = db.Get(ctx, "text").Val()
					}
					return cached[replica], nil
				},
				flow: script("POST /draft", "GET /text draft", "POST /final", "GET /text final"),
			})(w)
			s.Replicas = map[string]int{"api": 2}
			return s
		}
	}, `the flow fails with "wrong answer" after GET /text when: no fault`)
}

func TestStickySessionIsNotAccused(t *testing.T) {
	sticky := func(w *simtest.World) servicetest.Service {
		sessions := map[string]bool{} // by replica
		s := sendingOnce(flowing{flow: posting("/login", "/save"), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			replica, _ := os.Hostname()
			if path == "/login" {
				sessions[replica] = true
			}
			if !sessions[replica] {
				return "", errRefused
			}
			return db.Set(ctx, path, 1, 0).Result()
		}})(w)
		s.Replicas = map[string]int{"api": 2}
		return s
	}
	mustContain(t, printed(t, only(), sticky), "POST /save is refused with 403", "Service.Sticky")
	wantFindings(t, only(), changed(sticky, func(s *servicetest.Service) { s.Sticky = true }))
}
