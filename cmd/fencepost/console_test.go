package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"testing"

	"github.com/fencepost-sim/fencepost/mongotest"
)

func TestTheConsolePrintsOnlyATokenThatItHasGenerated(t *testing.T) {
	uri := mongotest.Start(t)
	for _, token := range []string{"", "0123456789abcdef"} {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		printed, out := io.Pipe()
		a := &app{out: out, errOut: out, getenv: func(name string) string {
			return map[string]string{uriVariable: uri, tokenVariable: token}[name]
		}}
		go func() {
			a.run(ctx, []string{"console", "--listen", "127.0.0.1:0", "--database", "shop"})
			_ = out.Close()
		}()
		var line string
		if _, err := fmt.Fscanf(bufio.NewReader(printed), "Console: %s", &line); err != nil {
			t.Fatal(err)
		}
		address, err := url.Parse(line + "console.css")
		if err != nil || (address.User == nil) != (token != "") {
			t.Fatalf("with the token %q it prints %s", token, line)
		}
		if token != "" {
			address.User = url.UserPassword("oncall", token)
		}
		wantStatus(t, address, http.StatusOK)
		address.User = nil
		wantStatus(t, address, http.StatusUnauthorized)
		interrupt()
		_, _ = io.ReadAll(printed) // until it has ended
	}
}

func wantStatus(t *testing.T, address *url.URL, want int) {
	t.Helper()
	response, err := http.Get(address.String())
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != want {
		t.Errorf("%s: status %d, want %d", address, response.StatusCode, want)
	}
}
