package simtest_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

// exampleT stands in for *testing.T in examples. Of a failure it prints only the invariant's name.
type exampleT struct{ testing.TB }

func (exampleT) Helper()      {}
func (exampleT) Log(...any)   {}
func (exampleT) Name() string { return "Example" }

func (exampleT) Output() io.Writer { return io.Discard }

func (exampleT) Error(args ...any) {
	headline, _, _ := strings.Cut(fmt.Sprint(args...), ", at step ")
	fmt.Println(headline)
}

func (exampleT) Errorf(format string, args ...any) { fmt.Printf(format+"\n", args...) }
func (exampleT) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
