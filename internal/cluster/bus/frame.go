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

// Frame is the wire encoding of a Message. All numbers are little-endian:
//
//	8 bytes  checksum of all following bytes, which detects corruption in transit
//	4 bytes  length of the envelope
//	         the float32 values, or only their upper 16 bits if they are sent as bfloat16
//	         the envelope, an api.Envelope in protobuf encoding
type Frame struct {
	// PrefixFloatsEnvelope holds the frame as three slices, in wire order: the 12-byte prefix, the floats and
	// the protobuf envelope.
	PrefixFloatsEnvelope [3][]byte
	// FloatsBuffer is the reference-counted memory that holds the frame's floats, or nil. Release it after the
	// last use of the frame.
	FloatsBuffer *floats.Buffer
}

// Len returns the total length of the encoded frame in bytes.
func (f Frame) Len() int {
	return len(f.PrefixFloatsEnvelope[0]) + len(f.PrefixFloatsEnvelope[1]) + len(f.PrefixFloatsEnvelope[2])
}

// NewFrame encodes m as a frame for ReadFrame. m must have passed Message.Validate. The frame shares the
// memory of m.Data, unless the floats are packed as bfloat16. The frame holds its own buffer reference,
// so the caller must still release m.Buffer.
func NewFrame(m Message) (Frame, error) {
	f, err := newFrameWithoutChecksum(m)
	if err == nil {
		binary.LittleEndian.PutUint64(f.PrefixFloatsEnvelope[0], frameChecksum(f.PrefixFloatsEnvelope[1], f.PrefixFloatsEnvelope[2]))
	}
	return f, err
}

// newFrameWithoutChecksum encodes m as a frame whose checksum bytes are still zero.
func newFrameWithoutChecksum(m Message) (Frame, error) {
	b, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, framePrefixBytes), m.Envelope)
	if err != nil {
		return Frame{}, fmt.Errorf("encode message: %w", err)
	}
	prefix, data, envelope, buffer := b[:framePrefixBytes], floats.Bytes(m.Data), b[framePrefixBytes:], m.Buffer
	if m.GetBf16() {
		buffer = floats.GetBuffer((len(m.Data) + 1) / 2)
		data = floats.Bytes(buffer.Floats)[:2*len(m.Data)]
		floats.PackBF16(data, m.Data)
	} else {
		buffer.Retain()
	}
	binary.LittleEndian.PutUint32(prefix[checksumBytes:], uint32(len(envelope)))
	return Frame{PrefixFloatsEnvelope: [3][]byte{prefix, data, envelope}, FloatsBuffer: buffer}, nil
}

// frameChecksum returns the checksum that NewFrame writes and ReadFrame verifies. It is the xxh3 hash of
// the length-prefixed envelope, plus the xxh3 hash of the floats if there are any. A single hash over
// both slices would require a copy of the floats.
func frameChecksum(data, envelope []byte) uint64 {
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, 512), uint32(len(envelope)))
	sum := digest.Bytes(append(b, envelope...))
	if len(data) > 0 {
		sum += digest.Bytes(data)
	}
	return sum
}

// Encode appends the frame of m to b, in the form that Decode reads. m must have passed Message.Validate.
// Unlike NewFrame, Encode uses a single xxh3 hash of all following bytes as the checksum. The previous
// release reads that checksum, so rolling upgrades depend on it staying the same.
func Encode(b []byte, m Message) ([]byte, error) {
	f, err := newFrameWithoutChecksum(m)
	if err != nil {
		return nil, err
	}
	defer f.FloatsBuffer.Release()
	start := len(b)
	for _, part := range f.PrefixFloatsEnvelope {
		b = append(b, part...)
	}
	binary.LittleEndian.PutUint64(b[start:], digest.Bytes(b[start+checksumBytes:]))
	return b, nil
}

// ErrCorruptMessage marks errors that mean a received frame is corrupt or invalid, as opposed to I/O errors of
// the connection.
var ErrCorruptMessage = errors.New("damaged message")

// ReadFrame reads a frame of the given length, as made by NewFrame, into a pooled buffer and decodes it.
// The caller must release the returned message's Buffer.
func ReadFrame(r io.Reader, length uint32) (Message, error) {
	if length > MaxEncodedMessageBytes {
		return Message{}, fmt.Errorf("%w: a frame of %d bytes: want at most %d", ErrCorruptMessage, length, MaxEncodedMessageBytes)
	}
	const start = 64 - framePrefixBytes // this offset aligns the frame's floats to a 64-byte cache line
	buffer := floats.GetBuffer((start + int(length) + 3) / 4)
	defer buffer.Release()
	frame := floats.Bytes(buffer.Floats)[start:][:length]
	if _, err := io.ReadFull(r, frame); err != nil {
		return Message{}, err
	}
	m, err := decodeFrame(frame, frameChecksum)
	if err != nil {
		return Message{}, fmt.Errorf("%w: %w", ErrCorruptMessage, err)
	}
	if m.Buffer == nil && len(m.Data) > 0 {
		buffer.Retain()
		m.Buffer = buffer
	}
	return m, nil
}

// Decode verifies and decodes a frame that Encode produced. The message may share the frame's memory, so
// the caller must not reuse the frame afterwards. bfloat16 values are widened to float32 in a new
// Message.Buffer. The returned message has passed Message.Validate.
func Decode(frame []byte) (Message, error) {
	return decodeFrame(frame, func(_, _ []byte) uint64 { return digest.Bytes(frame[checksumBytes:]) })
}

func decodeFrame(frame []byte, checksum func(data, envelope []byte) uint64) (Message, error) {
	if len(frame) < framePrefixBytes || len(frame) > MaxEncodedMessageBytes {
		return Message{}, fmt.Errorf("a frame of %d bytes: want %d to %d", len(frame), framePrefixBytes, MaxEncodedMessageBytes)
	}
	length, rest := binary.LittleEndian.Uint32(frame[checksumBytes:]), frame[framePrefixBytes:]
	if uint64(length) > uint64(len(rest)) {
		return Message{}, fmt.Errorf("a head of %d bytes in a frame of %d", length, len(frame))
	}
	data, envelope := rest[:len(rest)-int(length)], rest[len(rest)-int(length):]
	if got, want := checksum(data, envelope), binary.LittleEndian.Uint64(frame); got != want {
		return Message{}, fmt.Errorf("checksum of a frame of %d bytes is %016x, it says %016x: it was changed on its way", len(frame), got, want)
	}
	m := Message{Envelope: new(api.Envelope)}
	if err := proto.Unmarshal(envelope, m.Envelope); err != nil {
		return Message{}, fmt.Errorf("decode head: %w", err)
	}
	if err := m.decodeFloats(data); err != nil {
		return Message{}, fmt.Errorf("before the head: %w", err)
	}
	if err := m.Validate(); err != nil {
		m.Buffer.Release()
		return Message{}, err
	}
	for _, e := range m.Exact {
		copy(m.Data[e.First:], e.Values)
	}
	return m, nil
}

// decodeFloats sets m.Data from the float bytes of a frame. It uses float32 values in place, and widens
// bfloat16 values into a pooled buffer.
func (m *Message) decodeFloats(b []byte) (err error) {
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
