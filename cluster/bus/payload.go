package bus

import "fmt"

const (
	// headBytes is the maximum size of a frame without its floats. The largest
	// is the row of a step that many workers have computed.
	headBytes = 16 << 10
	// leastPayload is the smallest message limit with which a server can be
	// used.
	leastPayload = 2 * headBytes
)

// FitChunk returns the number of floats in a chunk: size, or fewer if the
// carrier's server accepts only smaller messages. Each message says how its
// vector is divided, so the chunk size does not affect the result.
func FitChunk(c Transport, size int) int {
	limited, ok := c.(interface{ Payload() int })
	if !ok {
		return size
	}
	return min(size, (limited.Payload()-headBytes)/4)
}

// Copies reports whether a carrier's messages travel as bytes. Otherwise they cost nothing.
func Copies(c Transport) bool {
	_, ok := c.(interface{ Payload() int })
	return ok
}

// Payload returns the maximum length of a frame in bytes. Dial takes it from
// the servers' limits.
func (n *NATS) Payload() int { return n.payload }

// checkPayload determines the maximum length of a frame and checks that it
// suffices.
func (n *NATS) checkPayload() error {
	n.payload = int(min(n.control.conn.MaxPayload(), n.bulk.conn.MaxPayload(), MaxPayload))
	if n.payload < leastPayload {
		return fmt.Errorf("it takes messages of at most %d bytes: %s", n.payload, raisePayload)
	}
	return nil
}

// raisePayload is the remedy if a server's limit is too low.
const raisePayload = "set `max_payload: 2MB` in the configuration of that nats-server and reload it"
