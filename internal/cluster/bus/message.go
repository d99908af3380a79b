package bus

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/numeric/floats"
)

// Message is one message on the bus: a protobuf envelope and, if the message carries a chunk of a vector
// such as a gradient, the chunk's floats. A message must not be modified after it is published, because
// receivers in the same process share its memory.
type Message struct {
	*api.Envelope
	Data []float32
	// Buffer is the reference-counted memory that holds Data, or nil. A transport that copies Data
	// releases the buffer itself. If the transport passes Data on without a copy, the receiver must
	// release the buffer.
	Buffer *floats.Buffer
}

// MaxEncodedMessageBytes is the maximum length of an encoded message in bytes. The max_payload setting of the
// NATS server should allow this length; with a lower setting, vectors are sent in smaller chunks.
const MaxEncodedMessageBytes = 2 << 20

// An encoded message starts with a fixed-size prefix: an 8-byte checksum and the 4-byte length of the
// protobuf envelope. The floats come before the variable-length envelope, so that they are aligned.
const (
	checksumBytes    = 8
	framePrefixBytes = checksumBytes + 4
)

// mayCarryFloats reports whether m is of a kind that may have floats in Data: a chunk of a gradient, or a
// message of a bandwidth probe.
func (m Message) mayCarryFloats() bool {
	if m.GetPartial() != nil || m.GetGradient() != nil {
		return true
	}
	return m.GetAddend() != nil || m.GetPart() != nil || m.GetGauge() != nil
}

// IsBulk reports whether m travels in the bulk stream, which keeps its order with the gradient chunks.
// Besides the messages that carry floats, the stream has ledger rows, leader heartbeats and loss probes
// (api.Probe). When one of those three arrives, any earlier chunk that is still missing is known to be
// lost.
func (m Message) IsBulk() bool {
	if m.mayCarryFloats() {
		return true
	}
	return m.GetRow() != nil || m.GetHead() != nil || m.GetProbe() != nil
}

// bytesPerFloat returns the encoded size of one of m's floats: 2 bytes for bfloat16, otherwise 4.
func (m Message) bytesPerFloat() int {
	if m.GetBf16() {
		return 2
	}
	return 4
}

func (m Message) frameBytes() int {
	return framePrefixBytes + proto.Size(m.Envelope) + m.bytesPerFloat()*len(m.Data)
}

// Validate returns an error if the message is malformed, which means one of the following:
//
//   - The envelope has no body.
//   - The name of the sender or of the job is invalid.
//   - The message has floats, although its kind carries none.
//   - The envelope declares bfloat16, but the floats have not been rounded to bfloat16.
//   - The encoded message would exceed MaxEncodedMessageBytes.
//
// The meaning of the body's fields is not validated.
func (m Message) Validate() error {
	if err := m.validateExceptSize(); err != nil {
		return err
	}
	if total := m.frameBytes(); total > MaxEncodedMessageBytes {
		return fmt.Errorf("a message of %d bytes is longer than %d: send smaller chunks", total, MaxEncodedMessageBytes)
	}
	return nil
}

// validateExceptSize runs all validations of Message.Validate except the size limit.
func (m Message) validateExceptSize() error {
	if m.Envelope == nil || m.Body == nil {
		return errors.New("the message has no body")
	}
	if err := CheckName(m.From); err != nil {
		return fmt.Errorf("sender: %w", err)
	}
	if m.Job != "" {
		if err := CheckName(m.Job); err != nil {
			return fmt.Errorf("job: %w", err)
		}
	}
	if len(m.Data) > 0 && !m.mayCarryFloats() {
		return fmt.Errorf("%d floats follow a message of kind %T", len(m.Data), m.Body)
	}
	if m.Bf16 {
		return m.checkFloatsExactInBF16()
	}
	if len(m.Exact) > 0 {
		return errors.New("the head has exact floats, but no floats are rounded")
	}
	return nil
}

// checkFloatsExactInBF16 checks that all floats in m.Data are exactly representable as bfloat16. It exempts
// the ranges that the envelope carries at full precision (api.Exact), which must be ascending and in bounds.
func (m Message) checkFloatsExactInBF16() error {
	next, rounded := 0, true
	for _, e := range m.Exact {
		if int64(e.First) < int64(next) || int64(e.First) > int64(len(m.Data)-len(e.Values)) {
			return fmt.Errorf("%d exact floats from %d on: want them within [%d,%d)", len(e.Values), e.First, next, len(m.Data))
		}
		rounded = rounded && floats.IsBF16(m.Data[next:e.First])
		next = int(e.First) + len(e.Values)
	}
	if !rounded || !floats.IsBF16(m.Data[next:]) {
		return errors.New("floats that are not bfloat16 follow a head that says they are: round them first")
	}
	return nil
}
