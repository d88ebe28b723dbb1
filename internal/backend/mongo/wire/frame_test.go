package wire

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

func TestFrameLetsAProxyReadAndReply(t *testing.T) {
	body := bson.D{{Key: "hello", Value: int32(1)}}
	request, err := encodeReply(message{opcode: opMsg}, 7, body, false) // a request looks like a reply
	if err != nil {
		t.Fatal(err)
	}
	binary.LittleEndian.PutUint32(request[headerSize:], flagExhaustAllowed)
	frame, err := ReadFrame(bytes.NewReader(request))
	if err != nil {
		t.Fatal(err)
	}
	frame.AskOnce()
	if frame.flags() != 0 || frame.OneWay() {
		t.Errorf("flags %#x", frame.flags())
	}
	for _, opcode := range []int32{opMsg, opQuery} {
		binary.LittleEndian.PutUint32(frame[12:], uint32(opcode))
		reply, err := frame.Reply(bson.D{{Key: "ok", Value: 1.0}})
		if err != nil {
			t.Fatal(err)
		}
		got, err := reply.Body()
		if want := (bson.D{{Key: "ok", Value: 1.0}}); err != nil || !reflect.DeepEqual(got, want) || reply.number(8) != 7 {
			t.Errorf("opcode %d: %v, %v, in reply to %d", opcode, got, err, reply.number(8))
		}
	}
	binary.LittleEndian.PutUint32(frame[12:], opReply)
	if _, err := readMessage(bytes.NewReader(frame)); err == nil {
		t.Error("a server takes a reply for a request")
	}
}
