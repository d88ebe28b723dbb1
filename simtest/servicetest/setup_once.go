package servicetest

// Service.SetupOnce. One run saves what the first start and the setup leave in the stores, and
// records the setup's answers. Memory cannot be saved, so another run has to show that it can be
// spared. The references stay fresh, and so both kinds of run are compared with the same ones.

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// firstStart is the scene of the row atStartUp.
const firstStart = "first-start"

// savingSeed is that of no other run, which would generate the IDs that the stores already have.
const savingSeed = 0x5e7095e7095e7095

// savedStart is what the driver keeps of that run. Package simtest keeps the stores.
type savedStart struct {
	began time.Time
	// calls are those of its driver to outside hosts, up to the shutdown.
	calls *[]state.Record
	setup *recording
}

// startOf implements crashtable.Subject.StartOf.
func (a *application) startOf(scene string) crashtable.Start {
	switch {
	case a.probe != nil:
		return a.probe.start
	case a.saved == nil, scene == firstStart, crashtable.HasDeploy(scene):
		return crashtable.Fresh
	}
	return crashtable.Resumed
}

// learnFirstStart sets a.saved if the runs can use it, and returns the line of the result.
func (a *application) learnFirstStart(r *references, play crashtable.Player) string {
	a.saved = &savedStart{calls: new([]state.Record), setup: &recording{}}
	if err := a.saveAndResume(r, play); err != nil {
		a.saved = nil
		reason, _, _ := strings.Cut(redact.Text(err.Error()), "\n")
		return "Service.SetupOnce saves no time, since after a restart from the stores of the first start " + reason
	}
	return "not checked: faults while the programs still have the first start and Setup in memory, except at start-up. The runs begin as after a restart"
}

func (a *application) saveAndResume(r *references, play crashtable.Player) error {
	defer func() { a.probe = nil }()
	usual := r.all[0].probes[0]
	a.probe = &probe{variation: varied(outcome.Plain, savingSeed, 1)}
	a.probe.start = crashtable.Saving
	if err := errors.Join(play(a.probe.Variation), a.probe.setupErr); err != nil {
		return fmt.Errorf("nothing can be run: %w", err)
	}
	resumed := &probe{variation: varied(outcome.Plain, 1, 1), script: usual.script}
	resumed.start = crashtable.Resumed
	a.probe = resumed
	switch err := play(resumed.Variation); {
	case err != nil:
		return fmt.Errorf("nothing can be run: %w", err)
	case resumed.setupErr != nil:
		return fmt.Errorf("the setup fails: %w", resumed.setupErr)
	case resumed.flowErr != nil && usual.flowErr == nil:
		return fmt.Errorf("the flow fails: %w", resumed.flowErr)
	case resumed.after.Records == nil:
		return errors.New("the run fails")
	case !r.has(resumed.after):
		differences := r.form.Compare(r.all[0].before, r.all[0].Ends[0], r.form.Apply(resumed.after))
		return errors.New(differences.Headline())
	}
	return nil
}

func (d *serviceDriver) isSaving() bool { return d.probe != nil && d.probe.start == crashtable.Saving }

// endFirstStart gives the programs as long for the setup's work as for their start. The observer
// then stops them, so that they release their leases.
func (d *serviceDriver) endFirstStart(now time.Duration) {
	d.judged = now >= max(d.active, d.started.Time)+startUp
}

// resume is called when the driver is built.
func (d *serviceDriver) resume() {
	switch d.startOf(d.run.Scene) {
	case crashtable.Saving:
		d.saved.began = d.run.Start()
		d.saved.calls = &d.calls
	case crashtable.Resumed:
		d.resumes = d.saved
		d.calls = slices.Clone(*d.saved.calls)
	}
}

// setupTransport returns the transport for one try of the setup.
func (d *serviceDriver) setupTransport(network http.RoundTripper) http.RoundTripper {
	switch {
	case d.isSaving():
		d.saved.setup = &recording{network: network}
		return d.saved.setup
	case d.resumes != nil:
		return &recording{answers: slices.Clone(d.resumes.setup.answers)}
	}
	return network
}

// recording keeps the answers of a network. Without one it replays them, each once.
type recording struct {
	network http.RoundTripper
	mutex   sync.Mutex
	answers []recordedAnswer
}

type recordedAnswer struct {
	// request leaves out the headers, which may have a signature or a time.
	request  string
	response []byte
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
	if r.network == nil {
		return r.replay(text, request)
	}
	return r.record(text, sent)
}

func (r *recording) record(text string, request *http.Request) (*http.Response, error) {
	response, err := r.network.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	dump, err := httputil.DumpResponse(response, true)
	if err != nil {
		return nil, errors.Join(err, response.Body.Close())
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.answers = append(r.answers, recordedAnswer{text, dump})
	return response, nil
}

func (r *recording) replay(text string, request *http.Request) (*http.Response, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	i := slices.IndexFunc(r.answers, func(a recordedAnswer) bool { return a.request == text })
	if i < 0 {
		return nil, errNotRecorded
	}
	dump := r.answers[i].response
	r.answers = slices.Delete(r.answers, i, i+1)
	return http.ReadResponse(bufio.NewReader(bytes.NewReader(dump)), request)
}
