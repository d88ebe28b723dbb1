package main

// The handler: its calls and its writes.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
)

const cents = 4200

var endpoints = []string{"https://pay.example/charges", "https://stock.example/reservations", "https://ship.example/labels"}

var web = &http.Client{Timeout: timeout}

// post returns the ID in the answer.
func post(url, key string, body bson.M) (id string, err error) {
	encoded, err := json.Marshal(map[string]any(body))
	if err != nil {
		return "", err
	}
	request, err := http.NewRequest(http.MethodPost, url, bytes.NewReader(encoded))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/json")
	if key != "" {
		request.Header.Set("Idempotency-Key", key)
	}
	answer, err := web.Do(request)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s has answered %s", url, answer.Status)
	}
	var created struct{ ID string }
	err = json.NewDecoder(answer.Body).Decode(&created)
	return created.ID, err
}

func (w *worker) handle(ctx context.Context, j *job) error {
	if w.has("skips-retry") && j.Attempts > 1 {
		return nil
	}
	if w.is("returns-early", "yes") {
		if isDone, err := w.isDone(ctx, j); isDone || err != nil {
			return err
		}
	}
	if w.has("counts-first") {
		if _, err := w.db.Collection("stock").UpdateByID(ctx, "widget", bson.M{"$inc": bson.M{"reserved": 1}}, upsert); err != nil {
			return err
		}
	}
	w.keepSilent("before")
	if err := w.call(j); err != nil {
		return err
	}
	if w.has("always-fails") {
		return errors.New("the answer has no receipt")
	}
	w.keepSilent("after")
	return w.write(ctx, j)
}

// keepSilent works for half a lease, or for two if that is renewed.
func (w *worker) keepSilent(when string) {
	switch {
	case !w.is("silence", when):
	case w.is("renewal", "yes"):
		time.Sleep(2 * w.span("lease"))
	default:
		time.Sleep(w.span("lease") / 2)
	}
}

func (w *worker) call(j *job) error {
	count, _ := strconv.Atoi(w.draw["calls"]) // the dimension has only numbers
	body := bson.M{"order": j.Order}
	for i, url := range endpoints[:count] {
		hasBug := (w.is("at", "first") && i == 0) || (w.is("at", "last") && i == count-1)
		id, err := post(url, w.keyOf(j, hasBug), body)
		switch {
		case err != nil && hasBug && w.has("swallows-error"):
			return nil
		case err != nil && i == count-1 && w.has("refunds-any-error"):
			return errors.Join(err, refund(j))
		case err != nil:
			return err
		case w.is("needs-id", "yes") && id == "":
			return errors.New("the answer has no id")
		case w.is("needs-id", "yes"):
			body["after"] = id
		}
	}
	return nil
}

func (w *worker) keyOf(j *job, hasBug bool) string {
	switch {
	case hasBug && w.has("no-key"):
		return ""
	case hasBug && w.has("key-per-attempt"):
		return j.token
	case hasBug && w.has("key-after-failure"):
		return fmt.Sprint("order-", j.Order, "-", j.Failures)
	case hasBug && w.has("shared-key"):
		return "order"
	}
	return fmt.Sprint("order-", j.Order)
}

func refund(j *job) error {
	_, err := post("https://pay.example/refunds", fmt.Sprint("refund-", j.Order), bson.M{"order": j.Order})
	return err
}

// compensate undoes a job that the queue gives up.
func (w *worker) compensate(j *job) error {
	if w.is("compensates", "no") {
		return nil
	}
	return refund(j)
}

func lineOf(j *job) bson.M { return bson.M{"order": j.Order, "cents": cents, "at": time.Now()} }

// isDone looks for the handler's last write.
func (w *worker) isDone(ctx context.Context, j *job) (bool, error) {
	found := w.db.Collection("ledger").FindOne(ctx, bson.M{"order": j.Order})
	if w.is("write", "guarded-total") {
		found = w.db.Collection("stats").FindOne(ctx, bson.M{"orders": j.Order})
	}
	if errors.Is(found.Err(), mongo.ErrNoDocuments) {
		return false, nil
	}
	return found.Err() == nil, found.Err()
}

func (w *worker) write(ctx context.Context, j *job) (err error) {
	ledger, stats := w.db.Collection("ledger"), w.db.Collection("stats")
	if w.has("checks-first") {
		if isDone, err := w.isDone(ctx, j); isDone || err != nil {
			return err
		}
	}
	switch {
	case w.has("inserts", "checks-first"):
		_, err = ledger.InsertOne(ctx, lineOf(j))
	case w.has("adds-to-total"):
		_, err = stats.UpdateByID(ctx, "revenue", bson.M{"$inc": bson.M{"cents": cents}})
	case w.is("write", "upsert"):
		_, err = ledger.UpdateByID(ctx, j.ID, bson.M{"$setOnInsert": lineOf(j)}, upsert)
	case w.is("write", "guarded-total"):
		_, err = stats.UpdateOne(ctx, bson.M{"_id": "revenue", "orders": bson.M{"$ne": j.Order}},
			bson.M{"$inc": bson.M{"cents": cents}, "$push": bson.M{"orders": j.Order}})
	}
	return err
}
