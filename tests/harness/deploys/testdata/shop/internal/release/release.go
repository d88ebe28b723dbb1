// Package release has what the versions of the shop differ in. Each commit takes the name of its
// release from a variable of its own, so one build has every pair of them.
package release

import (
	_ "embed"
	"os"
)

// Side is OLD in the revision that is deployed.
//
//go:embed side.txt
var Side string

// Release says how a version writes its data, and what else it can read. The first of each list is
// what it writes, unless it writes all.
type Release struct {
	// WritesFields and ReadsFields name the recipient in a job.
	WritesFields, ReadsFields []string
	// Insert has the parameters id, customer and status. Customer is an expression.
	Insert, Customer string
	Migrations       []string
	KeyPrefixes      []string
	Statuses         []string
	Greeting         string
	Mails            int
	HasReceipts      bool
	// Format is stored at the first start, and a worker refuses any other.
	Format int
}

const (
	addBuyer    = "alter table orders add buyer text"
	addCurrency = "alter table orders add currency text"
	withEuros   = "insert into orders (id, customer, status, currency) values ($1, $2, $3, 'EUR')"
	toBuyer     = "insert into orders (id, buyer, status) values ($1, $2, $3)"
)

// Own returns the release of this program.
func Own() Release {
	r := Release{
		WritesFields: []string{"to"}, ReadsFields: []string{"to"},
		Insert: "insert into orders (id, customer, status) values ($1, $2, $3)", Customer: "customer",
		Migrations: []string{`create table orders (n serial, id text, customer text, status text, at timestamptz default now());
			create table requests (key text primary key); create table jobs (n serial, payload jsonb)`},
		KeyPrefixes: []string{""}, Statuses: []string{"new"}, Greeting: "Hello", Mails: 1,
	}
	migrate := func(statements ...string) { r.Migrations = append(r.Migrations, statements...) }
	switch os.Getenv(Side) {
	case "field":
		r.WritesFields = []string{"recipient"}
		r.ReadsFields = []string{"recipient"}
	case "field-1":
		r.ReadsFields = []string{"to", "recipient"}
	case "field-2":
		r.WritesFields = []string{"recipient"}
		r.ReadsFields = []string{"to", "recipient"}
	case "column":
		migrate("alter table orders rename customer to buyer")
		r.Insert = toBuyer
		r.Customer = "buyer"
	case "column-1":
		migrate(addBuyer)
		r.Insert = "insert into orders (id, customer, buyer, status) values ($1, $2, $2, $3)"
		r.Customer = "coalesce(buyer, customer)"
	case "column-2":
		migrate(addBuyer, "update orders set buyer = customer where buyer is null")
		r.Insert = toBuyer
		r.Customer = "buyer"
	case "not-null":
		migrate(addCurrency + " not null")
		r.Insert = withEuros
	case "not-null-1":
		migrate(addCurrency)
		r.Insert = withEuros
	case "not-null-2":
		migrate(addCurrency, "update orders set currency = 'EUR' where currency is null; alter table orders alter currency set not null")
		r.Insert = withEuros
	case "key":
		r.KeyPrefixes = []string{"v2:"}
	case "key-1":
		r.KeyPrefixes = []string{"", "v2:"}
	case "key-2":
		r.KeyPrefixes = []string{"v2:", ""}
	case "status", "status-2":
		r.Statuses = []string{"placed", "new"}
	case "status-1":
		r.Statuses = []string{"new", "placed"}
	case "backfill":
		migrate("insert into requests select 'backfill of ' || id from orders")
	case "backfill-copies":
		migrate("insert into orders (id, customer, status) select id, customer, status from orders where status <> 'new'")
	case "format":
		r.Format = 2
	case "behaviour":
		migrate("create table receipts (id text)")
		r.Greeting = "Dear"
		r.Mails = 2
		r.HasReceipts = true
	}
	return r
}

// Job returns the payload for a recipient.
func (r Release) Job(recipient string) map[string]string {
	job := map[string]string{}
	for _, field := range r.WritesFields {
		job[field] = recipient
	}
	return job
}
