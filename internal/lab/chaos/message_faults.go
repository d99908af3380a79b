package chaos

import (
	"bytes"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"convoy/internal/cluster/bus"
	"convoy/internal/system/link"
)

// messageFaults watches the messages on all links to NATS. It records the steps that
// are published and, while it is told to, delays, duplicates or corrupts messages.
type messageFaults struct {
	progress *progress
	slow     atomic.Bool // delay each step

	mu        sync.Mutex
	random    *rand.Rand
	duplicate bool
	corrupt   bool
	hits      int // messages duplicated or corrupted
}

const (
	protocolPrefix = "cv." // of the protocol's subjects
	// stepDelay delays each step while the job is slowed down. It is shorter than any
	// timeout for lost messages.
	stepDelay = 120 * time.Millisecond
	// These shares of the messages are duplicated or corrupted.
	duplicateShare = 0.5
	corruptShare   = 0.1
	// maxOvertaking is how many messages may overtake a duplicate.
	maxOvertaking = 6
	// maxFlips is how many bits of a message are flipped.
	maxFlips = 3
)

func newMessageFaults(seed uint64) *messageFaults {
	return &messageFaults{progress: newProgress(), random: rand.New(rand.NewPCG(seed, 1))}
}

// set chooses the faults and starts counting from 0.
func (m *messageFaults) set(duplicate, corrupt bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.duplicate, m.corrupt = duplicate, corrupt
	if duplicate || corrupt {
		m.hits = 0
	}
}

// done is the number of messages duplicated or corrupted since set.
func (m *messageFaults) done() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.hits
}

// filter handles the messages in one direction of a connection.
func (m *messageFaults) filter(_ string, up bool) link.Filter {
	var later []delayed
	return func(msg link.Message) []link.Message {
		if !strings.HasPrefix(msg.Subject, protocolPrefix) {
			return []link.Message{msg}
		}
		again, wait := m.apply(&msg)
		if up {
			m.record(msg)
		}
		out := []link.Message{msg}
		kept := later[:0]
		for _, d := range later {
			if d.wait--; d.wait <= 0 {
				out = append(out, d.Message)
			} else {
				kept = append(kept, d)
			}
		}
		later = kept
		if again {
			later = append(later, delayed{msg, wait})
		}
		return out
	}
}

// delayed is a duplicate that is sent after wait other messages.
type delayed struct {
	link.Message
	wait int
}

// apply corrupts the message, or says after how many others to send it again.
func (m *messageFaults) apply(msg *link.Message) (again bool, wait int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	body := msg.Payload[msg.Head:]
	if m.corrupt && len(body) > 0 && m.random.Float64() < corruptShare {
		m.hits++
		changed := bytes.Clone(msg.Payload)
		body = changed[msg.Head:]
		for range 1 + m.random.IntN(maxFlips) {
			body[m.random.IntN(len(body))] ^= 1 << m.random.IntN(8)
		}
		msg.Payload = changed
	}
	if m.duplicate && m.random.Float64() < duplicateShare {
		m.hits++
		return true, 1 + m.random.IntN(maxOvertaking)
	}
	return false, 0
}

// streams matches the subjects that carry a step's row: bus.JobBroadcastSubject, and whatever the
// transport adds.
var streams = regexp.MustCompile(`^cv\.[^.]+\.j\.`)

// record notes the step if the message carries its row.
func (m *messageFaults) record(msg link.Message) {
	if !streams.MatchString(msg.Subject) {
		return
	}
	decoded, err := bus.Decode(msg.Payload[msg.Head:])
	if err != nil {
		return // corrupted
	}
	row := decoded.ClosingRow()
	if row == nil {
		return
	}
	if m.slow.Load() {
		time.Sleep(stepDelay) // delays the rest of this connection too, like a slow link
	}
	m.progress.published(decoded.Job, row.GetStep())
}
