package main

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

// Regression tests for differences between the model and MongoDB that third-party software hit.
// testdata/node/differences.js has the same programs, and both must give MongoDB's result. Cases
// that no driver can produce are tested at protocol level, in internal/backend/mongo/wire.

type m = bson.M

// difference is one program. want is its result in JSON; a comment cites the source.
type difference struct {
	name, want string
	run        func(ctx context.Context, db *mongo.Database) (any, error)
}

var differences = []difference{
	// manual, "Project Fields"
	{"a field that is called uom", `[{"size":{"uom":"cm"}}]`, func(ctx context.Context, db *mongo.Database) (any, error) {
		c := db.Collection("sizes")
		if _, err := c.InsertOne(ctx, m{"size": m{"h": 1, "uom": "cm"}}); err != nil {
			return nil, err
		}
		return findAll(ctx, c, m{}, options.Find().SetProjection(m{"_id": 0, "size": m{"uom": 1}}))
	}},
	{"an upsert of null", `1`, func(ctx context.Context, db *mongo.Database) (any, error) { // manual, "update", "Output"
		result, err := db.Collection("null").UpdateOne(ctx, m{"_id": nil}, m{"$set": m{"a": 1}}, options.UpdateOne().SetUpsert(true))
		if err != nil {
			return nil, err
		}
		return result.UpsertedCount, nil
	}},
	{"a $pull with $or", `[{"n":[2]}]`, func(ctx context.Context, db *mongo.Database) (any, error) { // manual, "$pull"
		c := db.Collection("pull")
		if _, err := c.InsertOne(ctx, m{"n": bson.A{m{"a": 1}, 2, m{"b": 1}}}); err != nil {
			return nil, err
		}
		if _, err := c.UpdateOne(ctx, m{}, m{"$pull": m{"n": m{"$or": bson.A{m{"a": 1}, m{"b": 1}}}}}); err != nil {
			return nil, err
		}
		return findAll(ctx, c, m{}, options.Find().SetProjection(m{"_id": 0}))
	}},
	{"many documents that are retryable", `20000`, func(ctx context.Context, db *mongo.Database) (any, error) {
		documents := make([]m, 20000)
		for i := range documents {
			documents[i] = m{"_id": i}
		}
		if _, err := db.Collection("many").InsertMany(ctx, documents); err != nil {
			return nil, err
		}
		return db.Collection("many").CountDocuments(ctx, m{})
	}},
	// manual, "Read Concern"
	{"a cursor that reads what a majority has", `150`, func(ctx context.Context, db *mongo.Database) (any, error) {
		c := db.Collection("majority")
		for i := range 150 {
			if _, err := c.InsertOne(ctx, m{"_id": i}); err != nil {
				return nil, err
			}
		}
		session, err := db.Client().StartSession(options.Session().SetSnapshot(true))
		if err != nil {
			return nil, err
		}
		defer session.EndSession(ctx)
		found, err := findAll(mongo.NewSessionContext(ctx, session), c, m{}, options.Find().SetBatchSize(20))
		return len(found), err
	}},
	{"regular expressions of PCRE", `[1,2,3]`, func(ctx context.Context, db *mongo.Database) (any, error) { // manual, "$regex"
		c := db.Collection("text")
		if _, err := c.InsertMany(ctx, []m{{"_id": 1, "t": "abc\n"}, {"_id": 2, "t": "aa"}, {"_id": 3, "t": "x\vy"}}); err != nil {
			return nil, err
		}
		var ids []any
		for _, pattern := range []string{"^abc$", `^(?=a)(a)\1$`, `x\sy`} {
			found, err := findAll(ctx, c, m{"t": m{"$regex": pattern}})
			if err != nil || len(found) != 1 {
				return len(found), err
			}
			ids = append(ids, found[0]["_id"])
		}
		return ids, nil
	}},
	// manual, transactionLifetimeLimitSeconds
	{"an abandoned transaction", `"the other wrote"`, func(ctx context.Context, db *mongo.Database) (any, error) {
		if err := db.Client().Database("admin").RunCommand(ctx, bson.D{
			{Key: "setParameter", Value: 1}, {Key: "transactionLifetimeLimitSeconds", Value: 1},
		}).Err(); err != nil {
			return nil, err
		}
		session, err := db.Client().StartSession()
		if err != nil {
			return nil, err
		}
		if err := session.StartTransaction(); err != nil {
			return nil, err
		}
		if _, err := db.Collection("held").InsertOne(mongo.NewSessionContext(ctx, session), m{"_id": 1}); err != nil {
			return nil, err
		}
		_, err = db.Collection("held").InsertOne(ctx, m{"_id": 1})
		return "the other wrote", err
	}},
	{"a reference in an array", `1`, func(ctx context.Context, db *mongo.Database) (any, error) { // manual, "Database References"
		c := db.Collection("references")
		if _, err := c.InsertOne(ctx, m{"of": bson.A{bson.D{{Key: "$ref", Value: "users"}, {Key: "$id", Value: 7}}}}); err != nil {
			return nil, err
		}
		return c.CountDocuments(ctx, m{"of": m{"$elemMatch": m{"$ref": "users", "$id": 7}}})
	}},
	// manual, "$dateTrunc", "$dateToString"
	{"dates by month", `[{"_id":"2024-02","n":2},{"_id":"2024-03","n":1}]`, func(ctx context.Context, db *mongo.Database) (any, error) {
		c := db.Collection("dates")
		for _, day := range []time.Time{
			time.Date(2024, 2, 1, 0, 0, 0, 0, time.UTC), time.Date(2024, 2, 29, 20, 0, 0, 0, time.UTC),
			time.Date(2024, 2, 29, 23, 30, 0, 0, time.UTC),
		} {
			if _, err := c.InsertOne(ctx, m{"at": day}); err != nil {
				return nil, err
			}
		}
		month := m{"$dateTrunc": m{"date": "$at", "unit": "month", "timezone": "Europe/Berlin"}}
		return aggregate(ctx, c, m{"$group": m{"_id": m{"$dateToString": m{
			"date": month, "format": "%Y-%m", "timezone": "Europe/Berlin",
		}}, "n": m{"$sum": 1}}}, m{"$sort": m{"_id": 1}})
	}},
	{"a sample", `3`, func(ctx context.Context, db *mongo.Database) (any, error) { // manual, "$sample"
		if _, err := db.Collection("sample").InsertMany(ctx, []m{{}, {}, {}, {}, {}}); err != nil {
			return nil, err
		}
		found, err := aggregate(ctx, db.Collection("sample"), m{"$sample": m{"size": 3}})
		return len(found), err
	}},
	{"a view", `[{"_id":2},166]`, func(ctx context.Context, db *mongo.Database) (any, error) { // manual, "Views"
		if _, err := db.Collection("under").InsertMany(ctx, []m{{"_id": 1}, {"_id": 2, "shown": true}}); err != nil {
			return nil, err
		}
		if err := db.CreateView(ctx, "view", "under", []m{{"$match": m{"shown": true}}, {"$unset": "shown"}}); err != nil {
			return nil, err
		}
		found, err := findAll(ctx, db.Collection("view"), m{})
		_, serverErr := db.Collection("view").InsertOne(ctx, m{})
		return []any{found[0], codeOf(serverErr)}, err
	}},
	{"a tailable cursor", `[1,2]`, func(ctx context.Context, db *mongo.Database) (any, error) { // manual, "Tailable Cursors"
		if err := db.CreateCollection(ctx, "log", options.CreateCollection().SetCapped(true).SetSizeInBytes(4096)); err != nil {
			return nil, err
		}
		c := db.Collection("log")
		if _, err := c.InsertOne(ctx, m{"_id": 1}); err != nil {
			return nil, err
		}
		cursor, err := c.Find(ctx, m{}, options.Find().SetCursorType(options.TailableAwait))
		if err != nil {
			return nil, err
		}
		defer cursor.Close(ctx)
		var ids []any
		for id := 2; cursor.Next(ctx); id++ {
			ids = append(ids, cursor.Current.Lookup("_id").AsInt64())
			if len(ids) == 2 {
				return ids, nil
			}
			if _, err := c.InsertOne(ctx, m{"_id": id}); err != nil {
				return nil, err
			}
		}
		return ids, cursor.Err()
	}},
	{"a collation", `[["a","B","c"],1,11000]`, func(ctx context.Context, db *mongo.Database) (any, error) { // manual, "Collation"
		rules := &options.Collation{Locale: "en", Strength: 2}
		c := db.Collection("names")
		if _, err := c.Indexes().CreateOne(ctx,
			mongo.IndexModel{Keys: m{"n": 1}, Options: options.Index().SetUnique(true).SetCollation(rules)}); err != nil {
			return nil, err
		}
		if _, err := c.InsertMany(ctx, []m{{"n": "c"}, {"n": "B"}, {"n": "a"}}); err != nil {
			return nil, err
		}
		sorted, err := findAll(ctx, c, m{}, options.Find().SetSort(m{"n": 1}).SetCollation(rules))
		if err != nil {
			return nil, err
		}
		n, err := c.CountDocuments(ctx, m{"n": "b"}, options.Count().SetCollation(rules))
		_, serverErr := c.InsertOne(ctx, m{"n": "A"})
		return []any{[]any{sorted[0]["n"], sorted[1]["n"], sorted[2]["n"]}, n, codeOf(serverErr)}, err
	}},
	// manual, "collStats", "replSetGetConfig"
	{"statistics and configuration", `[1,"rs0"]`, func(ctx context.Context, db *mongo.Database) (any, error) {
		if _, err := db.Collection("counted").InsertOne(ctx, m{}); err != nil {
			return nil, err
		}
		var stats struct{ Count int }
		if err := db.RunCommand(ctx, m{"collStats": "counted"}).Decode(&stats); err != nil {
			return nil, err
		}
		var set struct {
			Config struct {
				ID string `bson:"_id"`
			}
		}
		err := db.Client().Database("admin").RunCommand(ctx, m{"replSetGetConfig": 1}).Decode(&set)
		return []any{stats.Count, set.Config.ID}, err
	}},
	// manual, "Create Collections and Indexes in a Transaction"
	{"a collection that a transaction creates again", `48`, func(ctx context.Context, db *mongo.Database) (any, error) {
		if err := db.CreateCollection(ctx, "once"); err != nil {
			return nil, err
		}
		session, err := db.Client().StartSession()
		if err != nil {
			return nil, err
		}
		defer session.EndSession(ctx)
		_, err = session.WithTransaction(ctx, func(ctx context.Context) (any, error) { return nil, db.CreateCollection(ctx, "once") })
		return codeOf(err), nil
	}},
	// manual, "$changeStreamSplitLargeEvent"
	{"a change stream that splits large events", `["insert",true]`, func(ctx context.Context, db *mongo.Database) (any, error) {
		stream, err := db.Collection("events").Watch(ctx, []m{{"$changeStreamSplitLargeEvent": m{}}})
		if err != nil {
			return nil, err
		}
		defer stream.Close(ctx)
		if _, err := db.Collection("events").InsertOne(ctx, m{}); err != nil {
			return nil, err
		}
		if !stream.Next(ctx) {
			return nil, stream.Err()
		}
		return []any{stream.Current.Lookup("operationType").StringValue(), stream.Current.Lookup("splitEvent").IsZero()}, nil
	}},
}

func findAll(ctx context.Context, c *mongo.Collection, filter m, o ...options.Lister[options.FindOptions]) (found []m, err error) {
	cursor, err := c.Find(ctx, filter, o...)
	if err != nil {
		return nil, err
	}
	return found, cursor.All(ctx, &found)
}

func aggregate(ctx context.Context, c *mongo.Collection, pipeline ...m) (found []m, err error) {
	cursor, err := c.Aggregate(ctx, pipeline)
	if err != nil {
		return nil, err
	}
	return found, cursor.All(ctx, &found)
}

func codeOf(err error) int {
	var serverErr mongo.ServerError
	if !errors.As(err, &serverErr) {
		return 0
	}
	return serverErr.ErrorCodes()[0]
}

func TestGoProgramsBehaveAsOnMongoDB(t *testing.T) {
	uri, _ := startServer(t)
	db := connect(t, uri).Database("go")
	for _, d := range differences {
		t.Run(strings.ReplaceAll(d.name, " ", "-"), func(t *testing.T) {
			result, err := d.run(t.Context(), db)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := json.Marshal(result); err != nil || string(got) != d.want {
				t.Errorf("got %s, %v; want %s", got, err, d.want)
			}
		})
	}
}
