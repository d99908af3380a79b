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

// A snapshot is one api.Control. Protobuf merges messages that follow each other, so it is
// written and read in parts, and its bytes are never all in memory.

// writeSnapshot takes the jobs out of state while it runs.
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

// readProtobufField replaces field with the tag and the value that follows it.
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
