// Package state has package variables of every kind that the rewriter tells apart.
package state

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	_ "unsafe" // for go:linkname
)

// ErrBusy is a sentinel error.
var ErrBusy = errors.New("busy")

// Limit is written by another package.
var Limit = 10

// Version could be set by the linker.
var Version = "dev"

type list[T any] struct{ items []T }

func (l *list[T]) add(item T) { l.items = append(l.items, item) }

var (
	zero        int
	table       = [...]int{1, 2}
	lookup      = map[string]int{"a": 1}
	pointer     = &zero
	queue       = make(chan int, 1)
	generic     list[string]
	counter     atomic.Int32
	once        = sync.OnceValue(func() int { return int(counter.Add(1)) })
	left, right = split()
	hook        = func() int { return zero }
	order       []string
	late        = record("late:" + early)
	early       = record("early")
	_           = record("blank")
)

const size = len(table)

func split() (string, string) { return "l", "r" }

func record(step string) string {
	order = append(order, step)
	return step
}

func init() { record("init") }
func init() { record("second") }

// Describe prints every variable.
func Describe() string {
	return fmt.Sprint(Limit, Version, zero, table, size, lookup, *pointer, len(queue), generic.items, once(),
		counter.Load(), left, right, hook(), late, " ", strings.Join(order, ","))
}

// Change writes each variable in another way. It blocks if it is called twice.
func Change() {
	*pointer += 5
	for i := range table {
		table[i]++
	}
	delete(lookup, "a")
	queue <- 1
	generic.add("x")
	counter.Add(1)
	left, right = right, left
	Version += "+"
	record("changed")
}

var calls int64

// Count counts its calls, and returns how many there were.
func Count() int64 { return atomic.AddInt64(&calls, 1) }

//go:linkname linked
var linked int

// WriteLinked writes a variable that other packages could reach by its linker name.
func WriteLinked() int {
	linked++
	return linked
}
