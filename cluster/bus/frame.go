package bus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/numeric/floats"
)

// Frame is a message on the wire. It has this form, with all numbers in
// little-endian order:
//
//	8 bytes  checksum of the rest, so that no bit can change unnoticed
//	4 bytes  length of the head
//	         the floats; of bfloat16 only the upper halves
//	         the head, an Envelope
type Frame struct {
	// Parts are the first 12 bytes, the floats and the head.
	Parts [3][]byte
	// Buffer holds the memory of the floats, or is nil. Release it after the last use.
	Buffer *floats.Buffer
}

// Len returns the length of f in bytes.
func (f Frame) Len() int { return len(f.Parts[0]) + len(f.Parts[1]) + len(f.Parts[2]) }

// NewFrame encodes m, which must have passed Check. The frame shares the memory of
// m.Data, unless that is sent as bfloat16. The caller keeps its reference to m.Buffer.
// ReadFrame reads such a frame.
func NewFrame(m Message) (Frame, error) {
	f, err := unsealed(m)
	if err == nil {
		binary.LittleEndian.PutUint64(f.Parts[0], checksum(f.Parts[1], f.Parts[2]))
	}
	return f, err
}

// unsealed returns a frame without its checksum.
func unsealed(m Message) (Frame, error) {
	b, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, prefixBytes), m.Envelope)
	if err != nil {
		return Frame{}, fmt.Errorf("encode message: %w", err)
	}
	prefix, data, head, buffer := b[:prefixBytes], floats.Bytes(m.Data), b[prefixBytes:], m.Buffer
	if m.GetBf16() {
		buffer = floats.GetBuffer((len(m.Data) + 1) / 2)
		data = floats.Bytes(buffer.Floats)[:2*len(m.Data)]
		floats.PackBF16(data, m.Data)
	} else {
		buffer.Retain()
	}
	binary.LittleEndian.PutUint32(prefix[sumBytes:], uint32(len(head)))
	return Frame{Parts: [3][]byte{prefix, data, head}, Buffer: buffer}, nil
}

// checksum is the xxh3 of the head behind its length, plus the xxh3 of the floats if
// there are any. One hash over scattered parts would copy the floats.
func checksum(data, head []byte) uint64 {
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, 512), uint32(len(head)))
	sum := digest.Bytes(append(b, head...))
	if len(data) > 0 {
		sum += digest.Bytes(data)
	}
	return sum
}

// Encode appends m's Frame to b, for Decode. m must have passed Check. The checksum is one
// xxh3 of the rest, which every release reads: a rolling upgrade depends on it.
func Encode(b []byte, m Message) ([]byte, error) {
	f, err := unsealed(m)
	if err != nil {
		return nil, err
	}
	defer f.Buffer.Release()
	start := len(b)
	for _, part := range f.Parts {
		b = append(b, part...)
	}
	binary.LittleEndian.PutUint64(b[start:], digest.Bytes(b[start+sumBytes:]))
	return b, nil
}

// ErrDamaged marks the errors that are about a frame, not about its reader.
var ErrDamaged = errors.New("damaged message")

// ReadFrame reads a frame of the given length into reused memory and decodes it. The
// caller releases the message's Buffer.
func ReadFrame(r io.Reader, length uint32) (Message, error) {
	if length > MaxPayload {
		return Message{}, fmt.Errorf("%w: a frame of %d bytes: want at most %d", ErrDamaged, length, MaxPayload)
	}
	const start = 64 - prefixBytes // the floats begin at a cache line
	buffer := floats.GetBuffer((start + int(length) + 3) / 4)
	defer buffer.Release()
	frame := floats.Bytes(buffer.Floats)[start:][:length]
	if _, err := io.ReadFull(r, frame); err != nil {
		return Message{}, err
	}
	m, err := decode(frame, checksum)
	if err != nil {
		return Message{}, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if m.Buffer == nil && len(m.Data) > 0 {
		buffer.Retain()
		m.Buffer = buffer
	}
	return m, nil
}

// Decode reads a frame. The message may share the frame's memory, so do not use the frame
// afterwards. bfloat16 is widened into a Buffer. The result passes Check.
func Decode(frame []byte) (Message, error) {
	return decode(frame, func(_, _ []byte) uint64 { return digest.Bytes(frame[sumBytes:]) })
}

func decode(frame []byte, sum func(data, head []byte) uint64) (Message, error) {
	if len(frame) < prefixBytes || len(frame) > MaxPayload {
		return Message{}, fmt.Errorf("a frame of %d bytes: want %d to %d", len(frame), prefixBytes, MaxPayload)
	}
	length, rest := binary.LittleEndian.Uint32(frame[sumBytes:]), frame[prefixBytes:]
	if uint64(length) > uint64(len(rest)) {
		return Message{}, fmt.Errorf("a head of %d bytes in a frame of %d", length, len(frame))
	}
	data, head := rest[:len(rest)-int(length)], rest[len(rest)-int(length):]
	if got, want := sum(data, head), binary.LittleEndian.Uint64(frame); got != want {
		return Message{}, fmt.Errorf("checksum of a frame of %d bytes is %016x, it says %016x: it was changed on its way", len(frame), got, want)
	}
	m := Message{Envelope: new(api.Envelope)}
	if err := proto.Unmarshal(head, m.Envelope); err != nil {
		return Message{}, fmt.Errorf("decode head: %w", err)
	}
	if err := m.setData(data); err != nil {
		return Message{}, fmt.Errorf("before the head: %w", err)
	}
	if err := m.Check(); err != nil {
		m.Buffer.Release()
		return Message{}, err
	}
	for _, e := range m.Exact {
		copy(m.Data[e.First:], e.Values)
	}
	return m, nil
}

// setData decodes the floats of a frame.
func (m *Message) setData(b []byte) (err error) {
	switch {
	case !m.GetBf16() || len(b) == 0:
		m.Data, err = floats.View(b)
	case len(b)%2 != 0:
		err = fmt.Errorf("%d bytes are not a whole number of bfloat16", len(b))
	default:
		m.Buffer = floats.GetBuffer(len(b) / 2)
		m.Data = m.Buffer.Floats
		floats.UnpackBF16(m.Data, b)
	}
	return err
}
