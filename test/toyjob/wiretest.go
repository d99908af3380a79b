package toyjob

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/floats"
)

// This file turns bytes into messages off the bus, for fuzz targets of what
// takes them: whatever the bytes, the messages are such as transports deliver.

const maxMessages = 256 // of one input

// DecodeMessages reads what EncodeMessages has written. What is no message is passed over.
func DecodeMessages(b []byte) (all []bus.Message) {
	for len(b) > 0 && len(all) < maxMessages {
		var head, data []byte
		head, b = part(b)
		data, b = part(b)
		e := new(api.Envelope)
		if proto.Unmarshal(head, e) != nil {
			continue
		}
		values, err := floats.Decode(data[:len(data)/4*4])
		if err != nil {
			continue
		}
		if m := (bus.Message{Envelope: e, Data: values}); m.Validate() == nil {
			all = append(all, m)
		}
	}
	return all
}

// part cuts off what a length of two bytes is in front of, as far as it is there.
func part(b []byte) (cut, rest []byte) {
	if len(b) < 2 {
		return nil, nil
	}
	n := min(int(binary.LittleEndian.Uint16(b)), len(b)-2)
	return b[2 : 2+n], b[2+n:]
}

// EncodeMessages writes messages, each as its head and its floats with their lengths.
func EncodeMessages(all ...bus.Message) (b []byte) {
	for _, m := range all {
		head, err := proto.Marshal(m.Envelope)
		if err != nil {
			panic(err)
		}
		for _, p := range [][]byte{head, floats.Bytes(m.Data)} {
			b = append(binary.LittleEndian.AppendUint16(b, uint16(len(p))), p...)
		}
	}
	return b
}
