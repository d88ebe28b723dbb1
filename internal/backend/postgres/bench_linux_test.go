package postgres

import "testing"

// BenchmarkStart measures what a test pays before its first run, and after its last.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		c, err := NewCluster("", "create table orders (id serial primary key)", nil)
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
