package conformance

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/fencepost-sim/fencepost/engine/operate/console"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
	"github.com/fencepost-sim/fencepost/mongotest"
)

var consoleShots = flag.String("console-shots", "", "write screenshots of the console into this folder")

// keyboard uses the console without a mouse.
type keyboard struct {
	*browser
	width int64
}

// await polls across page loads, during which evaluation fails.
func (k keyboard) await(condition string) {
	k.t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(30 * time.Millisecond) {
		if met, _ := chromedp.Run(k.tab, chromedp.Evaluate[bool](`document.readyState == 'complete' && `+condition)); met {
			return
		}
	}
	k.t.Fatalf("never %s:\n%s", condition, evaluate[string](k.browser, `document.body.innerText`))
}

// sees waits for a page with the text, which must fit the window.
func (k keyboard) sees(page, text string) {
	k.t.Helper()
	k.await(fmt.Sprintf(`!document.querySelector('[http-equiv]') && document.body.innerText.includes(%q)`, text))
	if width := evaluate[int64](k.browser, `document.documentElement.scrollWidth`); width > k.width {
		k.t.Errorf("%s is %d pixels wide", page, width)
	}
	if *consoleShots == "" {
		return
	}
	image, err := chromedp.Run(k.tab, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(filepath.Join(*consoleShots, fmt.Sprintf("%d-%s.png", k.width, page)), image, 0o644)
	}
	if err != nil {
		k.t.Fatal(err)
	}
}

// follow tabs to a link and presses Enter.
func (k keyboard) follow(name string) {
	k.t.Helper()
	for range 40 {
		k.do(chromedp.KeyEvent(kb.Tab))
		if strings.HasPrefix(evaluate[string](k.browser, `document.activeElement.ariaLabel || document.activeElement.innerText`), name) {
			k.do(chromedp.KeyEvent(kb.Enter))
			return
		}
	}
	k.t.Fatalf("Tab does not reach %q", name)
}

const token = "0123456789abcdef"

// serveConsole mounts the console under a path, as an application would.
func serveConsole(t *testing.T) (shop *outage.Shop, address string) {
	shop, err := outage.Start(t.Context(), mongostore.New(testmongo.Database(t, mongotest.Start(t))))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = shop.Close() })
	handler, err := console.New(shop.Client, console.Options{AllowActions: true, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.StripPrefix("/queue", handler))
	t.Cleanup(server.Close)
	return shop, "http://oncall:" + token + "@" + server.Listener.Addr().String() + "/queue/"
}

func TestConsoleFindsAndRetriesAFailedEventByKeyboard(t *testing.T) {
	for _, width := range []int64{400, 1400} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			shop, address := serveConsole(t)
			k := keyboard{open(t), width}
			k.do(chromedp.EmulateViewport(width, 900), chromedp.Navigate(address))
			k.sees("overview", "8 deliveries failed")
			k.follow("7 failed")
			k.sees("list", "<h1>503 Service Unavailable</h1>")
			k.follow(shop.Orders[1])
			k.sees("failed", "<b>behind</b>")
			k.follow("Retry")
			k.sees("confirm", "would retry 1 delivery")
			k.await(`document.activeElement.name == 'reason'`)
			k.do(chromedp.KeyEvent("provider is back" + kb.Enter))
			k.sees("succeeded", "Attempt 3 succeeded")
			k.follow("Overview")
			k.sees("after", "7 deliveries failed")
		})
	}
}

func TestConsoleReleasesAHeldKeyByKeyboard(t *testing.T) {
	for _, width := range []int64{390, 1280} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			shop, address := serveConsole(t)
			if err := shop.HoldKeys(t.Context()); err != nil {
				t.Fatal(err)
			}
			k := keyboard{open(t), width}
			k.do(chromedp.EmulateViewport(width, 900), chromedp.Navigate(address))
			k.sees("keys", "payout.due in billing has 12 held keys")
			if evaluate[bool](k.browser, `[...document.querySelectorAll('.troubles li')].some(line => line.offsetHeight > 30)`) {
				t.Error("a topic of the headline takes several lines")
			}
			k.do(chromedp.Navigate(address + "list?nokey=1"))
			k.sees("no-key", "Matches: 1")
			k.follow(evaluate[string](k.browser, `document.querySelector('.event a').innerText`))
			k.sees("held", "holds its ordering key")
			k.follow("Dismiss")
			k.sees("release", "later events run")
			k.await(`document.activeElement.name == 'reason'`)
			k.do(chromedp.KeyEvent("paid by hand" + kb.Enter))
			k.sees("released", "dismiss by oncall")
			k.follow("Overview")
			k.sees("fewer-keys", "has 11 held keys")
		})
	}
}
