package spellings

// The bugs in keys with a TTL, which the advice for their fixed forms must not hide.

import (
	"crypto/rand"
	"errors"
	"net/http"
	"regexp"
	"time"
)

// Expiring is the Client of a store whose keys can have a TTL.
type Expiring interface {
	// Keep sets a key with a TTL.
	Keep(table, key, value string, ttl time.Duration) error
	// Delete removes a key, if it exists.
	Delete(table, key string) error
	// ReadThrough returns the value of a key in Cache. A miss copies it from a table, atomically.
	ReadThrough(table, key string) (string, error)
}

// Cache and Tokens are the tables of such a store whose keys expire.
const Cache, Tokens = "cache", "tokens"

var bugsOfExpiry = []bug{
	{
		name: "failed-logout", thing: "device", serve: logInOrOut, events: []string{"login", "logout"}, stores: []string{"redis"}, hasTokens: true,
		finding: regexp.MustCompile(`logout.* leaves extra .*tokens|POST /take\S* leaves extra .*tokens`), class: toldSuccess, call: "store.Delete(Tokens",
	},
	{
		name: "stale-cache", thing: "item", stock: "2000", serve: raisePrice, read: readPrice, stores: []string{"redis"},
		finding: regexp.MustCompile(`gets another answer without the cache`), class: toldSuccess, call: "(Cache, c.thing",
	},
}

func logInOrOut(c *call) error {
	store := c.Client.(Expiring)
	if c.event == "login" {
		token := rand.Text()
		http.SetCookie(c.out, &http.Cookie{Name: "token", Value: token})
		return store.Keep(Tokens, token, c.user, c.draw.ttl())
	}
	cookie, err := c.request.Cookie("token")
	if errors.Is(err, http.ErrNoCookie) {
		return errRefused
	}
	if err := store.Delete(Tokens, cookie.Value); c.isFixed {
		return err
	}
	return nil
}

func raisePrice(c *call) error {
	store := c.Client.(Expiring)
	if _, err := c.Commit(Write{Table: Things, Key: c.thing, Value: "2500"}); err != nil {
		return err
	}
	var err error
	if c.draw.Fill == writtenThrough {
		err = store.Keep(Cache, c.thing, "2500", c.draw.ttl())
	} else {
		err = store.Delete(Cache, c.thing)
	}
	if c.isFixed {
		return err
	}
	return nil
}

func readPrice(c *call) (string, error) {
	if c.draw.Fill != writtenThrough {
		return c.Client.(Expiring).ReadThrough(Things, c.thing)
	}
	if price, err := c.Read(Cache, c.thing); price != "" || err != nil {
		return price, err
	}
	return c.Read(Things, c.thing)
}
