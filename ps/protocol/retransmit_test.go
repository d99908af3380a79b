package protocol

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
)

// A worker with nothing to compute is asked for missing results: soon at first, then after
// twice as long each time, up to maxRetransmitInterval.
func TestLostResultsAreAskedForAgain(t *testing.T) {
	s := newStory(t, 2, nil)
	s.sends("w2", 2, 4)
	s.expect("one that computes", wants(s.pass(initialRetransmitTimeout+wire.TickInterval), "w1"), nil)
	s.expect("it has sent it in vain", s.idles("w1"), []string{"[0,2)"})
	s.expect("w2 owes nothing", s.idles("w2"), nil)
	for wait := 2 * initialRetransmitTimeout; wait < 8*maxRetransmitInterval; wait *= 2 {
		s.pass(min(wait, maxRetransmitInterval))
		s.expect("too soon", s.idles("w1"), nil)
		s.pass(wire.TickInterval)
		s.expect("lost again", s.idles("w1"), []string{"[0,2)"})
	}
	s.publishes(s.sends("w1", 0, 2))
}

// The next loss is noticed as soon as the first.
func TestALossDoesNotSlowTheNextRequest(t *testing.T) {
	s := newStory(t, 2, nil)
	s.sends("w2", 2, 4)
	whole := s.result("w1", tree.Node{Low: 0, High: 2}, false).Message
	const chunks = 4
	bring := func(i int) []Action {
		e := proto.CloneOf(whole.Envelope)
		e.GetPartial().Chunk, e.GetPartial().Chunks = uint32(i), chunks
		low, high := state.ChunkRange(len(whole.Data), chunks, i)
		return s.step(MessageReceived{bus.Message{Envelope: e, Data: whole.Data[low:high]}})
	}
	for i := range chunks - 1 {
		bring(i)
	}
	s.pass(time.Second)
	s.expect("its last chunk was lost", s.idles("w1"), []string{"[0,2)"})
	s.publishes(bring(chunks - 1))
	s.pass(initialRetransmitTimeout + wire.TickInterval)
	s.expect("the next loss", s.idles("w1"), []string{"[0,2)"})
}
