package broker

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// session implements backend.Session.
type session struct {
	backend.Client
	broker *Broker
	pipe   pipe
	// serving says that kfake has a request, and ended that the client has gone.
	serving, ended bool
}

var tlsHandshake = []byte{22, 3}

func (s *session) Parse(data []byte) (request backend.Request, length int, err error) {
	// The decoders must not count as the client's code, where they could be preempted.
	simos.Detached(func() { request, length, err = s.parse(data) })
	return request, length, err
}

func (s *session) parse(data []byte) (backend.Request, int, error) {
	if bytes.HasPrefix(data, tlsHandshake) {
		return backend.Request{}, 0, errors.New("simkafka has no TLS; turn that off in the client's configuration")
	}
	frame, err := cutFrame(data)
	if err != nil {
		return s.rejection(err), len(data), nil
	}
	if frame == nil {
		return backend.Request{}, 0, nil
	}
	frame = bytes.Clone(frame)
	decoded, err := decodeRequest(frame)
	if err != nil {
		return s.rejection(err), len(data), nil
	}
	request := s.broker.describe(decoded)
	request.Run = func(refused bool) {
		if refused {
			s.ReplyLater(refusal)
			return
		}
		s.serving = true
		s.ReplyLater(func() backend.Reply { return s.serve(decoded, request.Op, frame) })
	}
	return request, len(frame), checkSupport(decoded)
}

// refusal takes time, as with an overloaded broker, since some clients reconnect without a pause.
func refusal() backend.Reply {
	time.Sleep(time.Second)
	return backend.Reply{Error: "the broker is unavailable", Last: true}
}

func checkSupport(request kmsg.Request) error {
	switch key, version := kmsg.Key(request.Key()), request.GetVersion(); {
	case key == kmsg.SASLHandshake:
		return errors.New("simkafka has no SASL; turn that off in the client's configuration")
	case key == kmsg.Produce && version < 3, key == kmsg.Fetch && version < 4:
		return errors.New("simkafka lacks the message formats before Kafka 0.11, as Kafka 4 does; raise the client's protocol version")
	}
	return nil
}

func (s *session) rejection(reason error) backend.Request {
	reply := func() backend.Reply { return backend.Reply{Error: reason.Error(), Last: true} }
	return backend.Request{Text: "Kafka closes the connection", Run: func(bool) { s.ReplyLater(reply) }}
}

func (s *session) serve(request kmsg.Request, op *operation.Op, frame []byte) backend.Reply {
	if join, ok := request.(*kmsg.JoinGroupRequest); ok {
		s.broker.noteJoin(join)
	}
	if produce, ok := request.(*kmsg.ProduceRequest); ok && produce.TransactionID != nil {
		if err := s.broker.leaveGaps(s.broker.topicsOf(produce)); err != nil {
			s.broker.world.Fail(fmt.Errorf("simkafka cannot vary the offsets: %w", err))
		}
	}
	data, err := s.exchange(request, frame)
	s.serving = false
	if s.ended {
		s.pipe.close()
	}
	if err != nil {
		return backend.Reply{Error: "the broker closes the connection", Last: true}
	}
	if op == nil {
		return backend.Reply{Data: data}
	}
	var reply backend.Reply
	if response, err := decodeResponse(request, data); err == nil {
		reply = s.broker.describeResponse(response)
	}
	reply.Data = data
	var written []string
	if produce, ok := request.(*kmsg.ProduceRequest); ok {
		written = s.broker.topicsOf(produce)
		if produce.Acks == 0 { // such a producer learns of an error only by losing its connection
			reply.Data = nil
			reply.Last = reply.Error != ""
		}
	}
	if err := s.broker.log.follow(written); err != nil {
		s.broker.world.Fail(err)
	}
	return reply
}

// exchange lets a waiting fetch gather the records that arrive together. Where calls take no time,
// a consumer would otherwise never see the batches that it gets under load.
func (s *session) exchange(request kmsg.Request, frame []byte) ([]byte, error) {
	const linger = 15 * time.Millisecond
	began := time.Now()
	data, err := s.pipe.exchange(frame)
	fetch, isFetch := request.(*kmsg.FetchRequest)
	waited := time.Since(began)
	if err != nil || !isFetch || waited == 0 || (waited+linger).Milliseconds() >= int64(fetch.MaxWaitMillis) {
		return data, err
	}
	time.Sleep(linger)
	return s.pipe.exchange(frame)
}

func (s *session) Hangup() { s.Abort() }

// Abort keeps the pipe until kfake has answered. Otherwise kfake never starts the session timeout
// of a member that has died while it was joining.
func (s *session) Abort() {
	s.ended = true
	if !s.serving {
		s.pipe.close()
	}
}
