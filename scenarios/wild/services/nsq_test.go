package services

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/nsqio/go-nsq"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// nsqWorld publishes a message, and then consumes it. A message that is lost never arrives.
func nsqWorld(t *testing.T) func(*simtest.World) {
	folder := folders(t)
	return func(w *simtest.World) {
		w.Exec("nsqd", simtest.Program{Package: "github.com/nsqio/nsq/apps/nsqd", Args: []string{"-data-path", folder()}})
		delivered := w.AtLeastOnce("an acknowledged message is delivered", "order")
		published := false
		client(w, func(ctx context.Context, p *simtest.Process) error {
			if !published {
				status, _, err := request(ctx, http.MethodPost, "http://nsqd:4151/pub?topic=orders", "order")
				if published = status == http.StatusOK; !published {
					return fmt.Errorf("status %d: %v", status, err)
				}
			}
			return consumeOne(func(body string) { delivered.Did(p, body) })
		})
	}
}

// consumeOne speaks the protocol itself, because go-nsq's consumer needs a *net.TCPConn.
func consumeOne(handle func(body string)) error {
	conn, err := net.Dial("tcp", "nsqd:4150")
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		return err
	}
	if _, err := fmt.Fprint(conn, "  V2SUB orders billing\nRDY 1\n"); err != nil {
		return err
	}
	for {
		frame, err := nsq.ReadResponse(conn)
		if err != nil {
			return err
		}
		if kind, data, err := nsq.UnpackResponse(frame); err == nil && kind == nsq.FrameTypeMessage {
			message, err := nsq.DecodeMessage(data)
			if err != nil {
				return err
			}
			handle(string(message.Body))
			_, err = nsq.Finish(message.ID).WriteTo(conn)
			return err
		}
	}
}

// NSQ gives this guarantee only while nsqd does not crash.
func TestNSQDeliversAtLeastOnce(t *testing.T) {
	passes(t, simtest.Options{Runs: simtest.NoRuns, Without: []faults.Kind{faults.Crash}}, nsqWorld(t))
}

// The consumer dies before it finishes the message, and the run ends only if it gets it again.
func TestNSQRedeliversAfterAConsumerCrash(t *testing.T) {
	const plan = "crash process=client point=net.send.nsqd position=before occurrence=3 span=5s"
	replays(t, simtest.Options{Plan: plan}, nsqWorld(t))
}

func TestNSQKeepsItsQueueAtSIGTERM(t *testing.T) {
	const plan = "terminate process=nsqd point=net.send.client position=after span=5s"
	run := replays(t, simtest.Options{Plan: plan}, nsqWorld(t))
	printed(t, run, "flushing 1 memory", "NSQ: bye", "TCP: listening")
}

// nsqd locks its data folder, so it restarts only if the crash has released the lock.
func TestNSQRestartsAfterACrash(t *testing.T) {
	const plan = "crash process=nsqd point=net.send.client position=before span=5s"
	printed(t, replays(t, simtest.Options{Plan: plan}, nsqWorld(t)), "TCP: listening", "TCP: listening")
}
