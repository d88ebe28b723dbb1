package conformance

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/reports/internal/sample"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// browser is a tab of a headless browser.
type browser struct {
	t   *testing.T
	tab context.Context

	mutex         sync.Mutex
	consoleErrors []string
}

// chromium is shared by all tests, and starts on first use.
var chromium struct {
	start sync.Once
	err   error
	first context.Context
	stop  []context.CancelFunc
}

func startChromium() {
	program, err := exec.LookPath("chromium")
	if err != nil {
		chromium.err = errors.New("chromium is not installed: apt-get install chromium")
		return
	}
	// it runs as root in containers, where it has no sandbox
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.NoSandbox)
	allocated, stop := chromedp.NewExecAllocator(context.Background(), options...)
	first, closeFirst := chromedp.NewContext(allocated)
	chromium.first, chromium.stop = first, []context.CancelFunc{closeFirst, stop}
	chromium.err = chromedp.Do(first)
}

func stopChromium() {
	for _, stop := range chromium.stop {
		stop()
	}
}

// open opens a tab. Without Chromium the test is skipped, or fails if CI=true.
func open(t *testing.T) *browser {
	t.Helper()
	chromium.start.Do(startChromium)
	if err := chromium.err; err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	b := &browser{t: t}
	var closeTab context.CancelFunc
	b.tab, closeTab = chromedp.NewContext(chromium.first)
	t.Cleanup(closeTab)
	if err := chromedp.Listen(b.tab, b.onEvent); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := chromedp.Cancel(b.tab); err != nil {
			t.Error(err)
		}
		for _, message := range b.consoleErrors {
			t.Errorf("console error: %s", message)
		}
	})
	return b
}

// onEvent collects console errors and warnings.
func (b *browser) onEvent(event any) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	switch event := event.(type) {
	case *runtime.EventExceptionThrown:
		b.consoleErrors = append(b.consoleErrors, event.ExceptionDetails.Text+" "+event.ExceptionDetails.Exception.Description)
	case *runtime.EventConsoleAPICalled:
		b.consoleErrors = append(b.consoleErrors, string(event.Type))
	case *log.EventEntryAdded:
		b.consoleErrors = append(b.consoleErrors, event.Entry.Text)
	}
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b.tab, steps...); err != nil {
		b.t.Fatal(err)
	}
}

// show opens a page in a window of that width.
func (b *browser) show(address string, width int64) {
	b.t.Helper()
	b.do(chromedp.EmulateViewport(width, 900), chromedp.Navigate("about:blank"), chromedp.Navigate(address),
		chromedp.WaitReady("body[data-ready]"))
}

// evaluate returns the value of a JavaScript expression, and awaits it if it is a promise.
func evaluate[T any](b *browser, expression string) T {
	b.t.Helper()
	value, err := chromedp.Run(b.tab, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return value
}

// frame waits until the page has rendered.
const frame = `new Promise(done => requestAnimationFrame(() => requestAnimationFrame(() => done(true))))`

// page writes a run's page to a temporary directory and returns its URL.
func page(t *testing.T, run *scenarios.Run, bug scenarios.Bug) (address string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "index.html")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	result := reports.Checked(run, bug)
	if run.Scenario == nil {
		result.Name = "a mutant, whose filter lacks the fencing token"
	}
	if err := reports.PageOf(run, bug, result).Write(file); err != nil {
		t.Fatal(err)
	}
	if info, err := file.Stat(); err != nil || info.Size() > 300_000 && run.Journal.Steps() < 2000 {
		t.Errorf("the page has %d bytes, %v", info.Size(), err)
	}
	return "file://" + path
}

func TestTheSliderMovesAndDocumentsChange(t *testing.T) {
	crash := sample.Run(t, "crash-after-history-error")
	b, address := open(t), page(t, crash, scenarios.Bug{})
	b.show(address, 1000)
	faultStep := crash.Journal.Events[slices.IndexFunc(crash.Journal.Events, func(e journal.Event) bool {
		return e.Kind == journal.FaultStruck
	})].Step
	documents := func() string { return evaluate[string](b, `document.getElementById('documents').innerText`) }
	status := func(want string) {
		t.Helper()
		if text := documents(); !strings.Contains(text, "delivery of E1\n") || !strings.Contains(text, "status\n"+want) {
			t.Errorf("%s: want a delivery with status %s in\n%s", evaluate[string](b, `now.innerText`), want, text)
		}
	}
	if at := evaluate[int](b, `+step.value`); at != faultStep {
		t.Errorf("the page opens at step %d, and not where the fault fired", at)
	}
	status("pending")
	b.do(chromedp.KeyEvent(kb.ArrowRight))
	evaluate[bool](b, frame)
	if at := evaluate[int](b, `+step.value`); at != faultStep+1 {
		t.Errorf("after the right arrow comes step %d", at)
	}
	evaluate[bool](b, `step.value = step.max, step.dispatchEvent(new Event('input')), `+frame)
	status("success")
	if !strings.Contains(evaluate[string](b, `now.innerText`), "the run ends") {
		t.Error("the last step is not that of the end")
	}
	b.do(chromedp.Click(`.track a.lease`))
	evaluate[bool](b, frame)
	if words := evaluate[string](b, `now.innerText`); !strings.Contains(words, "leases E1, attempt 1") {
		t.Errorf("a click on the first lease leads to %s", words)
	}
}

func TestURLRestoresStepAndFilters(t *testing.T) {
	b, address := open(t), page(t, sample.Run(t, "heartbeat-stall"), scenarios.Bug{})
	b.show(address+"#step=620&process=worker-2&point=attempt.reap&all=1", 1000)
	rows := func() []string {
		return evaluate[[]string](b, `[...list.querySelectorAll('li')].map(row => row.innerText)`)
	}
	shown := rows()
	if len(shown) == 0 || slices.ContainsFunc(shown, func(row string) bool { return !strings.Contains(row, "worker-2") }) {
		t.Errorf("%q", shown)
	}
	if at := evaluate[int](b, `+step.value`); at != 620 {
		t.Errorf("step %d", at)
	}
	evaluate[bool](b, `point.value = '', point.dispatchEvent(new Event('change')), all.click(), `+frame)
	if more := rows(); len(more) < 5 || slices.Equal(more, shown) {
		t.Errorf("without the filter: %q", more)
	}
	b.do(chromedp.Poll[chromedp.Void](`!location.hash.includes('point')`))
	b.show(evaluate[string](b, `location.href`), 1000)
	if again := evaluate[string](b, `step.value + process.value + point.value + all.checked`); again != "620worker-2false" {
		t.Errorf("the address leads to %s", again)
	}
}

func TestNothingIsWiderThanTheWindow(t *testing.T) {
	b := open(t)
	violated, bug := sample.Mutant(t, "success-without-token")
	for _, address := range []string{page(t, sample.Run(t, "two-groups"), scenarios.Bug{}), page(t, violated, bug)} {
		for _, width := range []int64{400, 1000, 1600} {
			b.show(address, width)
			if wide := evaluate[int64](b, `document.documentElement.scrollWidth`); wide > width {
				t.Errorf("%d pixels in a window of %d", wide, width)
			}
		}
	}
}

func TestViolationPageShowsStory(t *testing.T) {
	b := open(t)
	violated, bug := sample.Mutant(t, "success-without-token")
	b.show(page(t, violated, bug), 1000)
	story := evaluate[string](b, `document.querySelector('.story').innerText`)
	for _, want := range []string{
		"FAULT: unlock, after handler.start", "From here on nothing could prevent it.",
		"I3 fencing is violated. The stale write came with fencing token T1",
	} {
		if !strings.Contains(story, want) {
			t.Errorf("%q is missing in\n%s", want, story)
		}
	}
	if low := evaluate[int](b, `Math.round(document.querySelector(".lanes").getBoundingClientRect().bottom)`); low > 900 {
		t.Errorf("the lanes end at %d pixels, below the first screen", low)
	}
}

// The time to move the slider depends on the machine, but must hardly depend on the run's length.
func TestSliderStaysResponsiveInLongRun(t *testing.T) {
	long.Only(t)
	load := scenarios.Workload{
		Replicas: 3, Topics: []scenarios.TopicLoad{{
			Events: 420, Pause: time.Second, Options: engine.SubscribeOptions{Unordered: true},
		}},
	}
	long, err := load.Run(faults.Plan{}, 1, scenarios.Bug{})
	if err != nil || long.Journal.Steps() < 20_000 {
		t.Fatal(long.Journal.Steps(), "steps,", err)
	}
	b := open(t)
	move := func(run *scenarios.Run) (median float64) {
		b.show(page(t, run, scenarios.Bug{}), 1000)
		took := evaluate[[]float64](b, `(async () => {
			const took = []
			for (let i = 0; i <= 20; i++) {
				step.value = i * step.max / 20
				step.dispatchEvent(new Event('input'))
				const began = await new Promise(requestAnimationFrame)
				document.body.offsetHeight // which lays the page out
				took.push(performance.now() - began)
			}
			return took
		})()`)
		slices.Sort(took)
		return took[10]
	}
	few, many := move(sample.Run(t, "two-groups")), move(long)
	t.Logf("a move takes %.1f ms, and %.1f ms among %d steps", few, many, long.Journal.Steps())
	if many > 8*few+16 {
		t.Error("the page of a long run is slow")
	}
}

func compressPNG(t *testing.T, picture []byte) []byte {
	t.Helper()
	decoded, err := png.Decode(bytes.NewReader(picture))
	if err != nil {
		t.Fatal(err)
	}
	var packed bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&packed, decoded); err != nil {
		t.Fatal(err)
	}
	return packed.Bytes()
}

// In this run, workers poll for half an hour and never recover a dead worker's delivery.
func TestLongRunIsShownAsExcerpt(t *testing.T) {
	m := &mutants.All[slices.Index(mutants.Names(), "success-rows-ignored")]
	load := m.Workload
	load.CloseAt = 30 * time.Minute
	lost, err := load.Run(faults.Plan{Faults: m.Faults}, 1, m.Bug())
	if err != nil {
		t.Fatal(err)
	}
	address := page(t, lost, m.Bug())
	if info, err := os.Stat(strings.TrimPrefix(address, "file://")); err != nil || info.Size() > 300_000 {
		t.Errorf("the page of %d steps has %d bytes, %v", lost.Journal.Steps(), info.Size(), err)
	}
	b := open(t)
	b.show(address, 1000)
	if !evaluate[bool](b, `JSON.parse(data.textContent).texts.some(text => text.includes('are left out'))`) {
		t.Error("nothing says that steps are left out")
	}
	documents := func(step int) string {
		evaluate[bool](b, fmt.Sprintf(`step.value = %d, step.dispatchEvent(new Event('input')), `, step)+frame)
		return evaluate[string](b, `document.getElementById('documents').innerText`)
	}
	if first, last := documents(100), documents(lost.Journal.Steps()); first != "" || !strings.Contains(last, "status\npending") {
		t.Errorf("at first there is %q, and in the end %s", first, last)
	}
}

// pictures is a separate flag because fonts differ between machines.
var pictures = flag.Bool("pictures", false, "write the pictures in docs anew")

// With -pictures, this test also writes the screenshots to docs.
func TestTheReadmesPicturesAreSmall(t *testing.T) {
	b := open(t)
	violated, bug := sample.Mutant(t, "success-without-token")
	light := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "light"}}}
	if _, err := chromedp.Call(b.tab, emulation.SetEmulatedMedia, light); err != nil {
		t.Fatal(err)
	}
	for name, address := range map[string]string{
		"report-run.png": page(t, sample.Run(t, "crash-after-side-effect"), scenarios.Bug{}), "report-mutant.png": page(t, violated, bug),
	} {
		b.show(address, 1000)
		b.do(chromedp.EmulateViewport(1000, 705))
		picture, err := chromedp.Run(b.tab, chromedp.CaptureScreenshot())
		if err != nil {
			t.Fatal(err)
		}
		if picture = compressPNG(t, picture); len(picture) > 150_000 {
			t.Errorf("%s has %d bytes", name, len(picture))
		}
		if !*pictures {
			continue
		}
		if err := os.WriteFile(filepath.Join("../../docs", name), picture, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
