package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"
)

func TestTheDemoServesFailuresUntilItIsInterrupted(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	printed, out := io.Pipe()
	go func() { out.CloseWithError(run(ctx, 0, out)) }()
	var address string
	if _, err := fmt.Fscanf(bufio.NewReader(printed), "Console: %s", &address); err != nil {
		t.Fatal(err)
	}
	response, err := http.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if page, _ := io.ReadAll(response.Body); !bytes.Contains(page, []byte("20 deliveries failed")) ||
		!bytes.Contains(page, []byte("has 12 held keys")) {
		t.Errorf("overview: %s", page)
	}
	interrupt()
	if _, err := io.ReadAll(printed); err != nil {
		t.Error(err)
	}
}
