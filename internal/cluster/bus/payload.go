package bus

import "fmt"

const (
	// reservedEnvelopeBytes is the space that is reserved in an encoded message for everything but the
	// floats. The largest envelope is the ledger row of a step that many workers have computed.
	reservedEnvelopeBytes = 16 << 10
	// minServerPayloadLimitBytes is the smallest payload limit that Dial accepts from a NATS server. It
	// leaves at least half of each message for floats.
	minServerPayloadLimitBytes = 2 * reservedEnvelopeBytes
)

// FloatsPerChunk returns the number of floats to send in each chunk of a vector. That is wantedFloats, or
// fewer if the transport's server limits messages to a smaller payload. Each message states how its
// vector is divided, so the chunk size does not affect the training result.
func FloatsPerChunk(c Transport, wantedFloats int) int {
	limited, ok := c.(interface{ MaxPayloadBytes() int })
	if !ok {
		return wantedFloats
	}
	return min(wantedFloats, (limited.MaxPayloadBytes()-reservedEnvelopeBytes)/4)
}

// SerializesMessages reports whether the transport serialises messages into bytes, as NATS does. The in-process
// transport only passes pointers, so the size of its messages costs nothing.
func SerializesMessages(c Transport) bool {
	_, ok := c.(interface{ MaxPayloadBytes() int })
	return ok
}

// MaxPayloadBytes returns the maximum length of an encoded message on this transport. Dial derives it
// from the limits of the NATS servers to which it first connects.
func (n *NATS) MaxPayloadBytes() int { return n.maxPayloadBytes }

// initPayloadLimit sets the transport's message size limit to the lowest of both servers' limits and
// MaxEncodedMessageBytes. It returns an error if that limit is below minServerPayloadLimitBytes.
func (n *NATS) initPayloadLimit() error {
	n.maxPayloadBytes = int(min(n.controlLink.conn.MaxPayload(), n.bulkLink.conn.MaxPayload(), MaxEncodedMessageBytes))
	if n.maxPayloadBytes < minServerPayloadLimitBytes {
		return fmt.Errorf("it takes messages of at most %d bytes: %s", n.maxPayloadBytes, raiseMaxPayloadAdvice)
	}
	return nil
}

// raiseMaxPayloadAdvice is appended to errors about a NATS server whose message size limit is too low.
const raiseMaxPayloadAdvice = "set `max_payload: 2MB` in the configuration of that nats-server and reload it"
