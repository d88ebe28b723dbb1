package panicked

import (
	"strings"
	"testing"
)

func TestPlaceReportsThePanicSite(t *testing.T) {
	for name, fail := range map[string]func(){
		"panic":         func() { panic("x") },
		"runtime error": func() { _ = *(*int)(nil) },
		"panic in a deferred function": func() {
			defer func() { panic("y") }()
			panic("x")
		},
	} {
		func() {
			defer func() {
				_ = recover()
				if place := Place(); !strings.HasPrefix(place, "panicked_test.go:") ||
					!strings.Contains(place, "(panicked.TestPlaceReportsThePanicSite.") {
					t.Errorf("%s: %s", name, place)
				}
			}()
			fail()
		}()
	}
	if place := Place(); place != "an unknown place" {
		t.Error(place)
	}
}
