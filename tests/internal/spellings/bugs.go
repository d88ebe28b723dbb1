package spellings

// The bugs. Each handler serves a user who asks for a thing, and answers a repeat with the same
// success, so that only the bug can make a finding important.

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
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
}

var raceOfUsers = regexp.MustCompile(`races with another user`)

const needsNoFault, toldSuccess = "wrong without a fault", "told success"

var bugs = []bug{
	{"one-use-code", "code", "1", redeem, raceOfUsers, needsNoFault, "c.take("},
	{"scarce-value", "seat", "", book, raceOfUsers, needsNoFault, "c.take("},
	{"lost-update", "item", "10", buy, raceOfUsers, needsNoFault, "c.take("},
	{"two-writes", "item", "", order, regexp.MustCompile(`stops halfway and loses .*receipts`), toldSuccess, "c.Commit(receipt)"},
	{"ignored-error", "item", "", orderAnyway, regexp.MustCompile(`loses .*receipts`), toldSuccess, "Table: Receipts"},
	{"broken-key", "item", "", pay, regexp.MustCompile(`repeat.*charges`), toldSuccess, "Table: Charges"},
	{"loser-pays", "seat", "", chargeAndBook, raceOfUsers, needsNoFault, "steps[0]()"},
}

var errRefused = errors.New("it is not available")

// call is one request to one form of an application.
type call struct {
	Client
	request *http.Request
	isFixed bool
	// user and thing are keys. details has the other values, which the user's record stores.
	user, thing, details string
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
