package bus

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/numeric/floats"
)

// Message is an envelope and, for a chunk of a vector, floats. A message must not change after it
// was published, because receivers in the same process share its memory.
type Message struct {
	*api.Envelope
	Data []float32
	// Buffer holds the memory of Data, or is nil. The carrier releases it after it has
	// copied Data. If it hands Data over instead, the receiver releases it.
	Buffer *floats.Buffer
}

// MaxPayload is the maximum length of a frame in bytes. The nats-server must be
// configured to accept it.
const MaxPayload = 2 << 20

// A frame starts with the checksum of the rest and the length of the head. The
// floats follow, so that they are aligned, and the head is last.
const (
	sumBytes    = 8
	prefixBytes = sumBytes + 4
)

// vector reports whether m is of a kind that carries floats.
func (m Message) vector() bool {
	return m.GetPartial() != nil || m.GetGradient() != nil || m.GetAddend() != nil || m.GetPart() != nil || m.GetGauge() != nil
}

// Bulk reports whether m travels in order with the floats. Rows, heads and probes do: when
// one arrives, floats that were sent before it and are still missing were lost.
func (m Message) Bulk() bool {
	return m.vector() || m.GetRow() != nil || m.GetHead() != nil || m.GetProbe() != nil
}

// width returns the number of bytes for each float of m in a frame.
func (m Message) width() int {
	if m.GetBf16() {
		return 2
	}
	return 4
}

func (m Message) frameBytes() int {
	return prefixBytes + proto.Size(m.Envelope) + m.width()*len(m.Data)
}

// Check returns an error if m is not well formed: it has no body, the sender's
// or the job's name is invalid, it has floats but its kind carries none, the
// frame would exceed MaxPayload, or the head says bfloat16 and the floats have
// more bits. Check does not check the meaning of fields.
func (m Message) Check() error {
	if err := m.checkContent(); err != nil {
		return err
	}
	if total := m.frameBytes(); total > MaxPayload {
		return fmt.Errorf("a message of %d bytes is longer than %d: send smaller chunks", total, MaxPayload)
	}
	return nil
}

// checkContent is Check for a message of any length.
func (m Message) checkContent() error {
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
	if len(m.Data) > 0 && !m.vector() {
		return fmt.Errorf("%d floats follow a message of kind %T", len(m.Data), m.Body)
	}
	if m.Bf16 {
		return m.checkRounded()
	}
	if len(m.Exact) > 0 {
		return errors.New("the head has exact floats, but no floats are rounded")
	}
	return nil
}

// checkRounded checks that the floats are bfloat16, except for those that the head has exactly.
func (m Message) checkRounded() error {
	at, rounded := 0, true
	for _, e := range m.Exact {
		if int64(e.First) < int64(at) || int64(e.First) > int64(len(m.Data)-len(e.Values)) {
			return fmt.Errorf("%d exact floats from %d on: want them within [%d,%d)", len(e.Values), e.First, at, len(m.Data))
		}
		rounded = rounded && floats.IsBF16(m.Data[at:e.First])
		at = int(e.First) + len(e.Values)
	}
	if !rounded || !floats.IsBF16(m.Data[at:]) {
		return errors.New("floats that are not bfloat16 follow a head that says they are: round them first")
	}
	return nil
}
