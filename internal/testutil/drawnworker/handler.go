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
	if w.has("counts-first") || (w.has("counts-in-claim") && w.mongo != nil) { // its claim is one command
		if err := w.reserve(ctx); err != nil {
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
	if w.has("checks-first") {
		if isDone, err := w.isDone(ctx, j); isDone || err != nil {
			return err
		}
	}
	if w.has("writes-behind") {
		w.behind <- j
		return nil
	}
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
