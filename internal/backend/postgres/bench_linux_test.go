package postgres

import "testing"

// BenchmarkStart measures what a test pays before its first run, and after its last.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		c, err := NewCluster(Config{Schema: "create table orders (id serial primary key)"})
		if err != nil {
			b.Fatal(err)
		}
		s, err := c.acquire()
		if err != nil {
			b.Fatal(err)
		}
		c.release(s)
		if err := c.Close(); err != nil {
			b.Fatal(err)
		}
	}
}
