//go:build fencepost_integration

package servicetest_test

// What the small applications of the yardstick share.

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// application is an API on MongoDB, and perhaps a worker. Its flow posts to each step.
type application struct {
	name        string
	bugs, steps []string
	handle      func(s *session, step string)
	poll        func(s *session)
}

func (a application) open(fixed ...string) opener {
	return func(*simtest.World) servicetest.Service { return a.service(fixed...) }
}

// service has the fixes of some bugs.
func (a application) service(fixed ...string) servicetest.Service {
	fixes := map[string]bool{}
	for _, bug := range fixed {
		fixes[bug] = true
	}
	begin := func(p *simtest.Process) *session {
		return &session{ctx: context.Background(), db: simmongo.Database(p), fixes: fixes}
	}
	processes := map[string]func(context.Context, *simtest.Process) error{}
	processes["api"] = func(stop context.Context, p *simtest.Process) error {
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s := begin(p)
			a.handle(s, r.URL.Path[1:])
			w.WriteHeader(cmp.Or(s.status, http.StatusOK))
		})}
		go server.ListenAndServe()
		<-stop.Done()
		return server.Shutdown(context.Background())
	}
	if a.poll != nil {
		processes["worker"] = func(stop context.Context, p *simtest.Process) error {
			for ; stop.Err() == nil; time.Sleep(4 * time.Second) {
				a.poll(begin(p))
			}
			return nil
		}
	}
	return servicetest.Service{
		Funcs: processes, Flow: a.flow, Hosts: []string{"mail.example", "bank.example"},
		IdempotencyKeys: map[string]string{"mail.example": "Key", "bank.example": "Key"},
		Recovery:        70 * time.Second, // MongoDB ends the transaction of a dead client after a minute
	}
}

func (a application) flow(_ context.Context, client *http.Client) error {
	for _, step := range a.steps {
		response, err := client.Post("http://api/"+step, "", nil)
		if err != nil {
			return err
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
	}
	return nil
}

// session is one request or one poll. After an error it does nothing more, like code that returns
// each error.
type session struct {
	ctx   context.Context
	db    *mongo.Database
	fixes map[string]bool
	// status is that of the first error, or 0.
	status int
}

type document struct {
	Name, Status string
	Number       int
}

func (s *session) refuse(status int) { s.status = cmp.Or(s.status, status) }

func (s *session) do(call func() error) {
	if s.status != 0 {
		return
	}
	if err := call(); err != nil && !errors.Is(err, mongo.ErrNoDocuments) {
		s.status = http.StatusInternalServerError
	}
}

func (s *session) ignoringErrors(work func()) {
	status := s.status
	work()
	s.status = status
}

func (s *session) atomicIf(fix string, work func()) {
	if !s.fixes[fix] {
		work()
		return
	}
	s.do(func() error {
		return s.db.Client().UseSession(s.ctx, func(ctx context.Context) error {
			defer func(outer context.Context) { s.ctx = outer }(s.ctx)
			s.ctx = ctx
			transaction := mongo.SessionFromContext(ctx)
			s.do(func() error { return transaction.StartTransaction() })
			work()
			s.do(func() error { return transaction.CommitTransaction(ctx) })
			return nil
		})
	})
}

func (s *session) read(collection, name string) (found document) {
	s.do(func() error { return s.db.Collection(collection).FindOne(s.ctx, bson.M{"name": name}).Decode(&found) })
	return found
}

func (s *session) upsert(collection, name string, update bson.M) (isNew bool) {
	s.do(func() error {
		filter := bson.D{{Key: "_id", Value: name}, {Key: "name", Value: name}}
		result, err := s.db.Collection(collection).UpdateOne(s.ctx, filter, update, options.UpdateOne().SetUpsert(true))
		isNew = err == nil && result.UpsertedCount > 0
		return err
	})
	return isNew
}

func (s *session) create(collection, name string) (isNew bool) {
	return s.upsert(collection, name, bson.M{"$setOnInsert": bson.M{"status": "new"}})
}

func (s *session) set(collection, name string, fields bson.M) {
	s.upsert(collection, name, bson.M{"$set": fields})
}

func (s *session) add(collection, name string, amount int) {
	s.upsert(collection, name, bson.M{"$inc": bson.M{"number": amount}})
}

func (s *session) appendOnceIf(fix, collection, name string) {
	if s.fixes[fix] {
		s.create(collection, name)
		return
	}
	s.do(func() error {
		_, err := s.db.Collection(collection).InsertOne(s.ctx, document{Name: name, Status: "new"})
		return err
	})
}

// claim returns the name of a job, or "".
func (s *session) claim(collection string, expires bool) string {
	due := bson.A{bson.M{"status": "new"}}
	if expires {
		due = append(due, bson.M{"status": "claimed", "at": bson.M{"$lt": time.Now().Add(-10 * time.Second)}})
	}
	var job document
	s.do(func() error {
		claimed := bson.M{"$set": bson.M{"status": "claimed", "at": time.Now()}}
		return s.db.Collection(collection).FindOneAndUpdate(s.ctx, bson.M{"$or": due}, claimed).Decode(&job)
	})
	return job.Name
}

func (s *session) callOnce(address, about string) { s.call(address, about, about) }

func (s *session) call(address, about, key string) {
	s.do(func() error {
		request, err := http.NewRequest(http.MethodPost, "http://"+address, strings.NewReader(`{"about": "`+about+`"}`))
		if err != nil {
			return err
		}
		request.Header.Set("Key", key)
		response, err := (&http.Client{Timeout: 3 * time.Second}).Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		return nil
	})
}
