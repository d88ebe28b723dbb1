package traffic

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
)

func exchangeWith(t *testing.T, handler http.HandlerFunc) error {
	server := httptest.NewServer(handler)
	defer server.Close()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = Exchange(request)
	return err
}

func TestOnlySuccessAndSeeOtherAcceptARequest(t *testing.T) {
	for status, refusal := range map[int]int{200: 0, 204: 0, 303: 0, 302: 302, 409: 409, 503: 503} {
		err := exchangeWith(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		if StatusOf(err) != refusal || (err == nil) != (refusal == 0) {
			t.Errorf("status %d: got %v", status, err)
		}
	}
}

func TestACutAnswerNeitherAcceptsNorRefuses(t *testing.T) {
	err := exchangeWith(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "10") })
	if !errors.Is(err, io.ErrUnexpectedEOF) || HasStatus(err, []int{0, 200}) {
		t.Errorf("got %v", err)
	}
}

func TestADeliveryTriesEachReplicaWhereverItBegins(t *testing.T) {
	replicas := []string{"a", "b", "c"}
	for first, want := range map[int][]string{1: {"b", "c", "a"}, 3: {"a", "b", "c"}, 5: {"c", "a", "b"}} {
		d := Delivery{Replicas: replicas}
		d.BeginAt(first)
		if !slices.Equal(d.Replicas, want) {
			t.Errorf("from %d: got %q, want %q", first, d.Replicas, want)
		}
	}
}
