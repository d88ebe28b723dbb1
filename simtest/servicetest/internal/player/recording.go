package player

// The answers that a setup has got, for the runs that begin with its stores.

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"mime"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
)

// recording keeps the answers of a network. Without one it replays them, each once.
type recording struct {
	network http.RoundTripper
	hosts   hosts
	mutex   sync.Mutex
	answers *[]recordedAnswer
}

// hosts keep the effects of a setup, such as a mail with a code, for that setup to read.
type hosts interface {
	countEffects() int
	// showEffects gives them so many of those that the first setup has had.
	showEffects(count int)
}

type recordedAnswer struct {
	// request leaves out the headers, which may have a signature or a time.
	request  string
	response []byte
	// effects counts those that the hosts had kept when the request was sent.
	effects int
}

var errNotRecorded = errors.New("the first setup has sent no such request, or with another body")

func (r *recording) RoundTrip(request *http.Request) (*http.Response, error) {
	sent := request.Clone(request.Context())
	var body []byte
	if request.Body != nil {
		defer request.Body.Close()
		var err error
		if body, err = io.ReadAll(request.Body); err != nil {
			return nil, err
		}
		sent.Body = io.NopCloser(bytes.NewReader(body))
	}
	text := fmt.Sprintf("%s %s\n%s", request.Method, request.URL, body)
	if _, parameters, _ := mime.ParseMediaType(request.Header.Get("Content-Type")); parameters["boundary"] != "" {
		text = strings.ReplaceAll(text, "--"+parameters["boundary"], "--") // it is random
	}
	if r.network == nil {
		return r.replay(text, request)
	}
	return r.record(text, sent)
}

func (r *recording) record(text string, request *http.Request) (*http.Response, error) {
	answer := recordedAnswer{request: text, effects: r.hosts.countEffects()}
	response, err := r.network.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	answer.response, err = httputil.DumpResponse(response, true)
	if err != nil {
		return nil, errors.Join(err, response.Body.Close())
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	*r.answers = append(*r.answers, answer)
	return response, nil
}

func (r *recording) replay(text string, request *http.Request) (*http.Response, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	i := slices.IndexFunc(*r.answers, func(a recordedAnswer) bool { return a.request == text })
	if i < 0 {
		return nil, errNotRecorded
	}
	dump := (*r.answers)[i].response
	*r.answers = slices.Delete(*r.answers, i, i+1)
	effects := math.MaxInt
	for _, next := range *r.answers {
		effects = min(effects, next.effects)
	}
	r.hosts.showEffects(effects)
	return http.ReadResponse(bufio.NewReader(bytes.NewReader(dump)), request)
}
