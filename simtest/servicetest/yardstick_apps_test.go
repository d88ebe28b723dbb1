//go:build fencepost_integration

package servicetest_test

// The yardstick: six small applications with two or three bugs each. Each bug has a fix that can be
// switched on by itself.

import (
	"net/http"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

var yardstick = []application{shop, forum, billing, tickets, newsletter, ledger}

// shop does all its work in its handlers.
var shop = application{
	name: "shop", bugs: []string{"no transaction", "lost receipt", "lost notice"}, steps: []string{"order", "pay", "ship"},
	handle: func(s *session, step string) {
		switch step {
		case "order":
			s.atomicIf("no transaction", func() {
				if s.create("orders", "book") {
					s.create("lines", "book")
					s.add("stock", "book", -1)
				}
			})
		case "pay":
			if s.create("payments", "book") || s.fixes["lost receipt"] {
				s.callOnce("mail.example/send", "receipt")
			}
		case "ship":
			s.create("parcels", "book")
			if s.fixes["lost notice"] {
				s.callOnce("mail.example/send", "notice")
				return
			}
			s.ignoringErrors(func() { s.callOnce("mail.example/send", "notice") })
		}
	},
}

// forum has later steps that depend on the first.
var forum = application{
	name: "forum", bugs: []string{"half a user", "repeated post", "repeated vote"}, steps: []string{"join", "post", "vote"},
	handle: func(s *session, step string) {
		switch {
		case step == "join":
			s.atomicIf("half a user", func() {
				if s.create("users", "ada") {
					s.create("profiles", "ada")
				}
			})
		case s.read("profiles", "ada").Status == "":
			s.refuse(http.StatusForbidden)
		case step == "post":
			s.appendOnceIf("repeated post", "posts", "hello")
		case s.fixes["repeated vote"]:
			s.set("scores", "hello", bson.M{"number": 1})
		default:
			s.add("scores", "hello", 1)
		}
	},
}

// billing has one worker for the jobs of two steps.
var billing = application{
	name: "billing", bugs: []string{"no lease", "lost job"}, steps: []string{"subscribe", "renew"},
	handle: func(s *session, step string) {
		if step == "renew" {
			s.create("jobs", step)
			return
		}
		s.atomicIf("lost job", func() {
			if s.create("plans", "gold") {
				s.create("jobs", step)
			}
		})
	},
	poll: func(s *session) {
		if job := s.claim("jobs", s.fixes["no lease"]); job != "" {
			s.callOnce("bank.example/charge", job)
			s.create("invoices", job)
			s.set("jobs", job, bson.M{"status": "done"})
		}
	},
}

// tickets has races.
var tickets = application{
	name: "tickets", bugs: []string{"seat sold twice", "lost update"}, steps: []string{"reserve", "rename", "upgrade"},
	handle: func(s *session, step string) {
		if step == "reserve" {
			s.create("guests", "ada")
			if s.read("seats", "aisle").Status == "" {
				s.appendOnceIf("seat sold twice", "seats", "aisle")
			}
			return
		}
		fields := bson.M{}
		if guest := s.read("guests", "ada"); !s.fixes["lost update"] {
			fields = bson.M{"status": guest.Status, "number": guest.Number}
		}
		if step == "rename" {
			fields["status"] = "renamed"
		} else {
			fields["number"] = 2
		}
		s.set("guests", "ada", fields)
	},
}

// newsletter has work that waits in memory, and a job that can run twice.
var newsletter = application{
	name: "newsletter", bugs: []string{"mail in memory", "no key", "counted twice"}, steps: []string{"confirm", "publish"},
	handle: func(s *session, step string) {
		welcome := func() { s.callOnce("mail.example/send", "welcome") }
		switch {
		case step == "publish":
			s.create("issues", "first")
		case s.fixes["mail in memory"]:
			s.create("readers", "ada")
			welcome()
		default:
			s.create("readers", "ada")
			time.AfterFunc(time.Second, func() { s.ignoringErrors(welcome) })
		}
	},
	poll: func(s *session) {
		issue := s.claim("issues", true)
		if issue == "" {
			return
		}
		if s.fixes["no key"] {
			s.callOnce("mail.example/send", issue)
		} else {
			s.call("mail.example/send", issue, "")
		}
		s.appendOnceIf("counted twice", "deliveries", issue)
		s.set("issues", issue, bson.M{"status": "done"})
	},
}

// ledger has two bugs in one step.
var ledger = application{
	name: "ledger", bugs: []string{"half a transfer", "lost webhook", "reopened card"}, steps: []string{"open", "transfer", "freeze"},
	handle: func(s *session, step string) {
		switch {
		case step == "freeze":
			s.set("cards", "ada", bson.M{"status": "frozen"})
		case step == "open" && s.fixes["reopened card"]:
			s.create("cards", "ada")
		case step == "open":
			s.set("cards", "ada", bson.M{"status": "new"})
		default:
			isNew := false
			s.atomicIf("half a transfer", func() {
				isNew = s.create("transfers", "rent")
				if isNew {
					s.add("accounts", "ada", -30)
					s.add("accounts", "bob", 30)
				}
			})
			if isNew || s.fixes["lost webhook"] {
				s.callOnce("bank.example/hook", "rent")
			}
		}
	},
}
