package main

import (
	"bufio"
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

//go:embed peers/*.mjs
var peerScripts embed.FS

// nodeQueue is a queue for Node, with the packages that its example pins.
type nodeQueue struct {
	database
	kind string

	publisher *exec.Cmd
	requests  io.WriteCloser
	replies   *bufio.Scanner
}

// nodeCommand runs the queue's script, in the folder that has its packages.
func nodeCommand(kind string, args ...string) (*exec.Cmd, error) {
	folder := filepath.Join(*packages, kind)
	if _, err := os.Stat(filepath.Join(folder, "node_modules")); err != nil {
		return nil, fmt.Errorf("run npm install in %s: %w", folder, err)
	}
	var script []byte
	for _, name := range []string{kind, "main"} {
		part, err := peerScripts.ReadFile("peers/" + name + ".mjs")
		if err != nil {
			return nil, err
		}
		script = append(script, part...)
	}
	command := exec.Command("node", append([]string{"--input-type=module", "--eval", string(script)}, args...)...)
	command.Dir, command.Stderr = folder, os.Stderr
	return command, nil
}

func (q *nodeQueue) create(context.Context) (err error) {
	if q.publisher, err = nodeCommand(q.kind, "publish", q.Name()); err != nil {
		return err
	}
	requests, inputErr := q.publisher.StdinPipe()
	replies, outputErr := q.publisher.StdoutPipe()
	q.requests, q.replies = requests, bufio.NewScanner(replies)
	return errors.Join(inputErr, outputErr, q.publisher.Start())
}

func (q *nodeQueue) publish(_ context.Context, jobs []job) error {
	if _, err := fmt.Fprintln(q.requests, jobs[0].Number, len(jobs)); err != nil {
		return fmt.Errorf("the publisher has ended: %w", err)
	}
	if !q.replies.Scan() {
		return errors.New("the publisher has ended")
	}
	return nil
}

func (q *nodeQueue) consumer(context.Context, int, func(job)) (func() error, error) {
	return nil, errors.New("its consumers run in Node")
}

func (q *nodeQueue) drop(ctx context.Context) error {
	if q.requests != nil {
		_ = q.requests.Close()
		_ = q.publisher.Wait() // it has printed its own error
	}
	return q.database.drop(ctx)
}
