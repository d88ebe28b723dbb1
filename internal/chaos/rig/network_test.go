package rig

import "testing"

func TestAMongoDBIsKnownByItsPort(t *testing.T) {
	texts := []string{"DB=mongodb://me:1234@a.invalid:4001,b.invalid:4002/shop", "worker --db 'mongodb://c.invalid:4003' --api http://d.invalid:8080"}
	for port, want := range map[uint16]bool{27017: true, 4001: true, 4002: true, 4003: true, 400: false, 1234: false, 8080: false} {
		if got := isMongoPort(port, texts); got != want {
			t.Errorf("port %d: got %v, want %v", port, got, want)
		}
	}
}
