package spellings

// The bugs. Each handler serves a user who asks for a thing, and answers a repeat with the same
// success, so that only the bug can make a finding important.

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

type bug struct {
	name string
	// thing is the name of the field that two users may share. stock is its initial value, or "".
	thing, stock string
	serve        func(*call) error
	// finding matches the name of the finding, and class is its class. call is a part of a line
	// that the finding must show.
	finding     *regexp.Regexp
	class, call string

	// events has a value for each request. Without any there is one request. isUnordered makes them
	// independent requests, which must end alike in any order.
	events      []string
	isUnordered bool
	// isUpload puts a document into the body, and the values into the query.
	isUpload bool
	// hasTokens says that it keeps sessions in Tokens.
	hasTokens bool
	// read, if set, serves a GET that the flow sends before and after its steps. It uses Cache.
	read func(*call) (string, error)
	// poll, if set, runs in the background.
	poll func(*call)
	// start, if set, runs at each start of the process.
	start func(Client) error
	// stores, if set, has the only stores that can have the bug.
	stores []string
	// keepsReaders says that the faulty form keeps the connections that are read-only.
	keepsReaders bool
	// isMinor says that the class is. The bug then gets no extra that writes, whose own minor
	// findings might come first.
	isMinor bool
}

func allBugs() []bug { return slices.Concat(bugs, bugsOfAborts, bugsOfFailures, bugsOfExpiry) }

func (b bug) fits(store string) bool { return b.stores == nil || slices.Contains(b.stores, store) }

// bugsOn returns those that one of the stores can have.
func bugsOn(stores []string) []bug {
	return slices.DeleteFunc(allBugs(), func(b bug) bool { return !slices.ContainsFunc(stores, b.fits) })
}

// A derived rival has the login of its step. If there is one, the rival is no other user.
var raceOfUsers = regexp.MustCompile(`races with another user`)

// raceInOneSession is raceOfUsers if the derived rival has the cookie of its step.
var raceInOneSession = regexp.MustCompile(`races with a variant of itself`)

const needsNoFault, toldSuccess = "wrong without a fault", "told success"

var bugs = []bug{
	{name: "one-use-code", thing: "code", stock: "1", serve: redeem, finding: raceOfUsers, class: needsNoFault, call: "c.take("},
	{name: "scarce-value", thing: "seat", serve: book, finding: raceOfUsers, class: needsNoFault, call: "c.take("},
	{name: "lost-update", thing: "item", stock: "10", serve: buy, finding: raceOfUsers, class: needsNoFault, call: "c.take("},
	{
		name: "two-writes", thing: "item", serve: order,
		finding: regexp.MustCompile(`stops halfway and loses .*receipts`), class: toldSuccess, call: "c.Commit(receipt)",
	},
	{
		name: "ignored-error", thing: "item", serve: orderAnyway,
		finding: regexp.MustCompile(`loses .*receipts`), class: toldSuccess, call: "Table: Receipts",
	},
	{
		name: "broken-key", thing: "item", serve: pay,
		finding: regexp.MustCompile(`repeat.*charges`), class: toldSuccess, call: "Table: Charges",
	},
	{name: "loser-pays", thing: "seat", serve: chargeAndBook, finding: raceOfUsers, class: needsNoFault, call: "steps[0]()"},
	{
		name: "two-executors", thing: "job", serve: enqueue, poll: execute,
		finding: regexp.MustCompile(`repeats .*charges`), class: needsNoFault, call: "Table: Charges",
	},
	{
		name: "stale-write", thing: "list", serve: appendEvent, events: []string{"first", "second"},
		finding: regexp.MustCompile(`races with (itself|another step of its route|POST /take\S+) on .*things`), class: needsNoFault, call: "c.Commit(change)",
	},
	{
		name: "short-body", thing: "item", serve: upload, isUpload: true,
		finding: regexp.MustCompile(`stores a part of its body in .*receipts`), class: "stuck", call: "string(content)",
	},
	{
		name: "short-file", thing: "item", serve: uploadFile, isUpload: true,
		finding: regexp.MustCompile(`stores a part of its body in file:`), class: "stuck", call: "os.Rename(temporary, target)",
	},
	{
		name: "lost-file", thing: "item", serve: saveFile,
		finding: regexp.MustCompile(`file:`), class: toldSuccess, call: "os.WriteFile(path,",
	},
	{
		name: "late-webhook", thing: "plan", serve: applyEvent, events: []string{"active", "canceled"}, isUnordered: true,
		finding: regexp.MustCompile(`another order of .*things`), class: needsNoFault, call: "c.Commit(change)",
	},
}

var errRefused = errors.New("it is not available")

// call is one request to one form of an application.
type call struct {
	Client
	draw    Draw
	request *http.Request
	out     http.ResponseWriter
	disk    simtest.Disk
	isFixed bool
	// user and thing are keys. details has the other values, which the user's record stores.
	user, thing, event, details string
}

func (c *call) hasRecord() (bool, error) {
	record, err := c.Read(Users, c.user)
	return record != "", err
}

// take changes the thing from an old value, and records that for the user. The faulty form does not
// check that the thing still has that value.
func (c *call) take(old, value string) error {
	change := Write{Table: Things, Key: c.thing, Value: value}
	record := Write{Table: Users, Key: c.user, Value: c.details, IsChecked: true}
	if c.isFixed {
		change.IsChecked = true
		change.Old = old
	}
	if isDone, err := c.Commit(record, change); isDone || err != nil {
		return err
	}
	if isRepeat, err := c.hasRecord(); isRepeat || err != nil {
		return err
	}
	return errRefused
}

// readForNewUser reports whether the request is a repeat. It reads the thing first, so a copy that
// overtakes cannot pass for another user.
func (c *call) readForNewUser() (thing string, isRepeat bool, err error) {
	thing, err = c.Read(Things, c.thing)
	if err != nil {
		return "", false, err
	}
	isRepeat, err = c.hasRecord()
	return thing, isRepeat, err
}

func redeem(c *call) error {
	uses, isRepeat, err := c.readForNewUser()
	switch {
	case isRepeat, err != nil:
		return err
	case uses != "1":
		return errRefused
	}
	return c.take(uses, "0")
}

func book(c *call) error {
	holder, isRepeat, err := c.readForNewUser()
	switch {
	case isRepeat, err != nil:
		return err
	case holder != "":
		return errRefused
	}
	return c.take("", "taken")
}

func buy(c *call) error {
	text, isRepeat, err := c.readForNewUser()
	stock, _ := strconv.Atoi(text)
	switch {
	case isRepeat, err != nil:
		return err
	case stock == 0:
		return errRefused
	}
	return c.take(text, strconv.Itoa(stock-1))
}

func order(c *call) error {
	record := Write{Table: Users, Key: c.user, Value: c.details, IsChecked: true}
	receipt := Write{Table: Receipts, Key: c.user, Value: "issued"}
	if c.isFixed {
		_, err := c.Commit(record, receipt)
		return err
	}
	if isNew, err := c.Commit(record); !isNew {
		return err
	}
	_, err := c.Commit(receipt)
	return err
}

func orderAnyway(c *call) error {
	if _, err := c.Commit(Write{Table: Users, Key: c.user, Value: c.details}); err != nil {
		return err
	}
	_, err := c.Commit(Write{Table: Receipts, Key: c.user, Value: "issued"})
	if c.isFixed {
		return err
	}
	return nil
}

const keyHeader = "Idempotency-Key"

func pay(c *call) error {
	header := "X-" + keyHeader
	if c.isFixed {
		header = keyHeader
	}
	var writes []Write
	if key := c.request.Header.Get(header); key != "" {
		writes = append(writes, Write{Table: Receipts, Key: key, Value: "issued", IsChecked: true})
	}
	_, err := c.Commit(append(writes, Write{Table: Charges, Value: c.details})...)
	return err
}

// chargeAndBook never gives a seat to two users, but its faulty form charges the one that loses.
func chargeAndBook(c *call) error {
	holder, err := c.Read(Things, c.thing)
	if err != nil {
		return err
	}
	if holder != "" && holder != c.user {
		return errRefused
	}
	steps := []func() error{c.charge, c.claim}
	if c.isFixed {
		steps = []func() error{c.claim, c.charge}
	}
	if err := steps[0](); err != nil {
		return err
	}
	return steps[1]()
}

func (c *call) claim() error {
	claim := Write{Table: Things, Key: c.thing, Value: c.user, IsChecked: true}
	if isNew, err := c.Commit(claim, Write{Table: Users, Key: c.user, Value: c.details}); isNew || err != nil {
		return err
	}
	holder, err := c.Read(Things, c.thing)
	if err == nil && holder != c.user {
		return errRefused
	}
	return err
}

const bank = "bank.example"

func (c *call) charge() error {
	body := fmt.Sprintf(`{"payer": %q, "cents": 900}`, c.user)
	r, err := http.NewRequestWithContext(c.request.Context(), http.MethodPost, "http://"+bank+"/charges", strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set(keyHeader, c.user+"-"+c.thing)
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return errors.New(answer.Status)
	}
	return nil
}

func enqueue(c *call) error {
	isNew, err := c.Commit(Write{Table: Things, Key: c.thing, Value: "pending", IsChecked: true})
	if isNew {
		time.AfterFunc(100*time.Millisecond, func() { execute(c) })
	}
	return err
}

// execute leaves a job that fails to the next poll.
func execute(c *call) {
	if status, _ := c.Read(Things, c.thing); status == "pending" {
		claim := Write{Table: Things, Key: c.thing, Value: "done", IsChecked: c.isFixed, Old: status}
		_, _ = c.Commit(claim, Write{Table: Charges, Value: c.thing})
	}
}

// update changes the thing. The faulty form does not check that it still has the old value.
func (c *call) update(next func(old string) string) error {
	for {
		old, err := c.Read(Things, c.thing)
		if err != nil || next(old) == old {
			return err
		}
		change := Write{Table: Things, Key: c.thing, Value: next(old), IsChecked: c.isFixed, Old: old}
		if isDone, err := c.Commit(change); isDone || err != nil {
			return err
		}
	}
}

// appendEvent also renews a cookie, which the next request has but does not need.
func appendEvent(c *call) error {
	http.SetCookie(c.out, &http.Cookie{Name: "token", Value: rand.Text()})
	return c.update(func(old string) string {
		events := append(strings.Fields(old), c.event)
		slices.Sort(events)
		return strings.Join(slices.Compact(events), " ")
	})
}

func applyEvent(c *call) error {
	return c.update(func(old string) string {
		if c.isFixed {
			return max(old, c.event)
		}
		return c.event
	})
}

// readDocument ignores a body that ends early, unless the form is fixed.
func (c *call) readDocument() ([]byte, error) {
	var document io.Reader = c.request.Body
	if parts, err := c.request.MultipartReader(); err == nil {
		if document, err = parts.NextPart(); err != nil {
			return nil, err
		}
	}
	content, err := io.ReadAll(document)
	if err != nil && c.isFixed {
		return nil, errRefused
	}
	return content, nil
}

func upload(c *call) error {
	content, err := c.readDocument()
	if err != nil {
		return err
	}
	table := Receipts
	if c.draw.Name == logName {
		table = ReceiptsHistory
	}
	_, err = c.Commit(Write{Table: table, Key: c.user, Value: string(content)})
	return err
}

var openFlags = map[string]int{truncating: os.O_WRONLY | os.O_TRUNC, updating: os.O_RDWR, appending: os.O_WRONLY | os.O_APPEND}

func uploadFile(c *call) error {
	content, err := c.readDocument()
	if err != nil {
		return err
	}
	folder := c.disk.Path(c.draw.Name)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	target := folder + "/report-" + c.user
	temporary := target + rand.Text() + ".tmp"
	file, err := os.OpenFile(temporary, os.O_CREATE|openFlags[c.draw.Flags], 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	return os.Rename(temporary, target)
}

func saveFile(c *call) error {
	path := c.disk.Path("receipt-" + c.user)
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if !c.isFixed {
		return os.WriteFile(path, []byte("issued"), 0o600)
	}
	temporary := path + rand.Text() + ".tmp"
	if err := os.WriteFile(temporary, []byte("issued"), 0o600); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}
