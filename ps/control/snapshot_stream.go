package control

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// A Raft snapshot is one encoded api.Control message. Protobuf merges
// concatenated messages, so the snapshot is written and read in parts, and its
// encoding is never in memory as a whole.

// writeSnapshot encodes the FSM's state as a Raft snapshot, with the job
// records in small batches. It temporarily clears state.Jobs, so no other
// goroutine may use state during the call.
func writeSnapshot(to io.Writer, state *api.Control) (err error) {
	const jobsPerPart = 128
	jobs := state.Jobs
	state.Jobs = nil
	defer func() { state.Jobs = jobs }()
	var parts []*api.Control
	for i := 0; i < len(jobs); i += jobsPerPart {
		parts = append(parts, &api.Control{Jobs: jobs[i:min(i+jobsPerPart, len(jobs))]})
	}
	var b []byte
	for _, part := range append(parts, state) {
		b, err = (proto.MarshalOptions{Deterministic: true}).MarshalAppend(b[:0], part)
		if err != nil {
			return err
		}
		if _, err := to.Write(b); err != nil {
			return err
		}
	}
	return nil
}

func readSnapshot(from io.Reader) (*api.Control, error) {
	in, state := bufio.NewReaderSize(from, 32<<10), &api.Control{}
	var field bytes.Buffer
	for {
		tag, err := binary.ReadUvarint(in)
		if errors.Is(err, io.EOF) {
			return state, nil
		}
		if err == nil {
			err = readProtobufField(in, tag, &field)
		}
		if err == nil {
			err = proto.UnmarshalOptions{Merge: true}.Unmarshal(field.Bytes(), state)
		}
		if err != nil {
			return nil, err
		}
	}
}

// readProtobufField reads the value of one top-level protobuf field, whose tag
// the caller has already read. It replaces the content of the buffer field with
// the encoded tag and value. Only varint and length-delimited fields are
// supported.
func readProtobufField(in *bufio.Reader, tag uint64, field *bytes.Buffer) error {
	number, kind := protowire.DecodeTag(tag)
	if kind != protowire.VarintType && kind != protowire.BytesType {
		return fmt.Errorf("field %d has wire type %d", number, kind)
	}
	n, err := binary.ReadUvarint(in)
	field.Reset()
	field.Write(binary.AppendUvarint(binary.AppendUvarint(field.AvailableBuffer(), tag), n))
	if err == nil && kind == protowire.BytesType {
		_, err = io.CopyN(field, in, int64(n))
	}
	return err
}
