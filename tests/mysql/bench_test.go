package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

const counterSchema = "create table counter (id int primary key, n int); insert into counter values (1, 0)"

// increment is one run: two processes update a row ten times each, and one crashes.
func increment(t testing.TB, store, driver, placeholder string, in func(*simtest.World) string) {
	plan := "fault crash process=a position=unanswered span=5s point=" + store + ".update.counter"
	report := runWorld(t, simtest.Options{Plan: plan}, func(w *simtest.World) {
		source := in(w)
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(context.Context, *simtest.Process) error {
				db := must(sql.Open(driver, source))
				for range 10 {
					must(db.Exec("update counter set n = n + "+placeholder, 1))
					time.Sleep(time.Second)
				}
				return nil
			})
		}
	})
	expect(t, "faults that were not injected", len(report.NotTriggered), 0)
}

func incrementOnMySQL(t testing.TB) func() {
	server := simmysql.Start(t, simmysql.Options{Schema: counterSchema})
	return func() {
		increment(t, "mysql", "mysql", "?", func(w *simtest.World) string { return server.In(w).DSN() })
	}
}

// BenchmarkCPUBesidePostgres alternates between the two, and counts the test and its servers.
func BenchmarkCPUBesidePostgres(b *testing.B) {
	const batch = 100
	server := simpostgres.Start(b, simpostgres.Options{Schema: counterSchema})
	onPostgres := func() {
		increment(b, "postgres", "pgx", "$1", func(w *simtest.World) string { return server.In(w).URL() })
	}
	onMySQL := incrementOnMySQL(b)
	cost := func(run func()) float64 {
		run()
		before := usageOf(os.Getpid()).cpu
		for range batch {
			run()
		}
		return (usageOf(os.Getpid()).cpu - before).Seconds() * 1000 / batch
	}
	var ofMySQL, ofPostgres float64
	for b.Loop() {
		ofMySQL += cost(onMySQL)
		ofPostgres += cost(onPostgres)
	}
	b.ReportMetric(ofMySQL/float64(b.N), "mysql-ms/run")
	b.ReportMetric(ofPostgres/float64(b.N), "postgres-ms/run")
	b.ReportMetric(ofMySQL/ofPostgres, "ratio")
}

func TestTenThousandRunsDoNotGrowTheMemory(t *testing.T) {
	run := incrementOnMySQL(t)
	after := func(runs int) (heap, server int) {
		for range runs {
			run()
		}
		runtime.GC()
		runtime.GC() // empties the pools
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc) >> 10, usageOf(os.Getpid()).ofDescendants >> 10
	}
	warmHeap, warmServer := after(2000)
	heap, server := after(10_000)
	t.Logf("in KiB, the heap goes from %d to %d, and the server from %d to %d", warmHeap, heap, warmServer, server)
	if heap > warmHeap+1024 || server > warmServer+warmServer/20 {
		t.Error("the memory grows")
	}
}

// usage is that of a process and its descendants.
type usage struct {
	cpu                     time.Duration
	resident, ofDescendants int // in bytes
	descendants             int
}

func usageOf(pid int) (u usage) {
	const parentField, firstTimeField, residentField, tick = 1, 11, 21, 10 * time.Millisecond
	for _, path := range must(filepath.Glob("/proc/[0-9]*/stat")) {
		stat, err := os.ReadFile(path)
		if err != nil { // it has ended
			continue
		}
		id := must(strconv.Atoi(filepath.Base(filepath.Dir(path))))
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		if id == pid {
			for _, ticks := range fields[firstTimeField:][:4] {
				u.cpu += time.Duration(must(strconv.Atoi(ticks))) * tick
			}
			u.resident = must(strconv.Atoi(fields[residentField])) * os.Getpagesize()
		} else if fields[parentField] == fmt.Sprint(pid) {
			child := usageOf(id)
			u.cpu += child.cpu
			u.ofDescendants += child.resident + child.ofDescendants
			u.descendants += 1 + child.descendants
		}
	}
	return u
}
