package mesh

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/lobby"
	"convoy/internal/test/testenv"
)

// listening returns mesh b, whose peer a the test plays.
func listening(t *testing.T, times timeouts) node {
	b := start(t, "b", anyPort, times)
	b.SetPeers(uid, []Peer{{Name: "a"}})
	return b
}

// call connects to n and writes text.
func (n node) call(text string) socket {
	n.t.Helper()
	tcp, err := net.Dial("tcp", n.ListenAddress())
	must(n.t, err)
	s := socket{tcp, bufio.NewReader(tcp)}
	n.t.Cleanup(s.close)
	must(n.t, tcp.SetDeadline(time.Now().Add(testenv.PatienceLimit)))
	must(n.t, s.writeLine(text))
	return s
}

// join connects as a, and returns once n uses the connection.
func (n node) join() socket {
	n.t.Helper()
	s := n.call(formatGreeting(uid, "a", "b") + handshakeConfirmLine + onWire(n.t, 4))
	must(n.t, s.expectLine(formatGreeting(uid, "b", "a")))
	n.expect(4)
	return s
}

func onWire(t testing.TB, chunk int) string {
	frame, err := bus.NewFrame(partial(chunk))
	must(t, err)
	length := binary.LittleEndian.AppendUint32(nil, uint32(frame.Len()))
	return string(length) + string(frame.PrefixFloatsEnvelope[0]) + string(frame.PrefixFloatsEnvelope[1]) + string(frame.PrefixFloatsEnvelope[2])
}

// rest returns the bytes that arrive until the mesh hangs up.
func rest(t *testing.T, s socket) []byte {
	t.Helper()
	b, err := io.ReadAll(s.reader)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the mesh kept the connection")
	}
	return b
}

func expectBytes(t *testing.T, s socket, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(s.reader, got); err != nil || string(got) != want {
		t.Fatalf("read %.40q, %v; want %.40q", got, err, want)
	}
}

// survives runs beats, and expects a heartbeat from each.
func survives(t *testing.T, n node, s socket, beats int) {
	t.Helper()
	for range beats {
		n.tickHeartbeats()
		expectBytes(t, s, string(heartbeatFrame[:]))
	}
}

// feed writes text, of which counted bytes belong to a frame, and waits until n has read it.
func (n node) feed(s socket, text string, counted int) {
	n.t.Helper()
	want := n.Stats().ReceivedBytes + uint64(counted)
	must(n.t, s.writeLine(text))
	until(n.t, "the bytes are counted", func() bool { return n.Stats().ReceivedBytes == want })
}

func TestStrangersAreRefused(t *testing.T) {
	times := timeless
	times.waitForPeerToBeAdded = time.Millisecond
	b := listening(t, times)
	a := b.join()
	for _, text := range []string{
		"GET / HTTP/1.1\r\n", strings.Repeat("x", readBufferBytes),
		strings.Replace(formatGreeting(uid, "a", "b"), "mesh 1", "mesh 2", 1),
		formatGreeting("u2", "a", "b"), formatGreeting(uid, "c", "b"), formatGreeting(uid, "a", "c"),
	} {
		if answer := rest(t, b.call(text+handshakeConfirmLine)); len(answer) > 0 {
			t.Errorf("%.60q was answered with %q", text, answer)
		}
	}
	survives(t, b, a, 1)
}

func TestNewHandshakesDisplaceOldOnes(t *testing.T) {
	b := listening(t, timeless)
	a := b.join()
	held := b.call(formatGreeting(uid, "c", "b"))
	for range lobby.MostOfOne() {
		defer b.call("").close()
	}
	rest(t, b.call("\n")) // all before it are accepted
	b.SetPeers(uid, []Peer{{Name: "a"}, {Name: "c"}})
	_ = held.writeLine(handshakeConfirmLine) // the mesh may have hung up already
	rest(t, held)
	survives(t, b, a, 1)
}

func TestAbandonedHandshakeLosesNothing(t *testing.T) {
	b := listening(t, timeless)
	b.Send(0, []string{"a"}, partial(1))
	s := b.call(formatGreeting(uid, "a", "b"))
	must(t, s.expectLine(formatGreeting(uid, "b", "a")))
	s.close()
	expectBytes(t, b.join(), onWire(t, 1))
}

func TestOldConnectionsEnd(t *testing.T) {
	b := listening(t, timeless)
	first, second := b.join(), b.join()
	rest(t, first)
	b.Send(0, []string{"a"}, partial(1))
	expectBytes(t, second, onWire(t, 1))
	b.SetPeers("u2", []Peer{{Name: "a"}})
	rest(t, second)
}

func TestDamageEndsTheConnection(t *testing.T) {
	b := listening(t, timeless)
	flipped := []byte(onWire(t, 1))
	flipped[100] ^= 1
	for i, text := range []string{"\xff\xff\xff\xff", "\x01\x00\x00\x00x", string(flipped)} {
		s := b.join()
		must(t, s.writeLine(text))
		rest(t, s)
		if got := b.Stats().MalformedMessages; got != uint64(i+1) {
			t.Errorf("%d malformed frames, want %d", got, i+1)
		}
	}
}

func TestOnlySilenceEndsAConnection(t *testing.T) {
	b := listening(t, timeless)
	a, frame := b.join(), onWire(t, 4)
	b.feed(a, string(heartbeatFrame[:])+frame[:lengthPrefixBytes+1], 1)
	for i := lengthPrefixBytes + 1; i < len(frame); i++ {
		survives(t, b, a, maxSilentTicks)
		b.feed(a, frame[i:i+1], 1)
	}
	until(t, "Receive blocks", func() bool { return b.Stats().ReceivedMessages == 2 })
	survives(t, b, a, 2*maxSilentTicksIfCongested)
	b.expect(4)

	b.feed(a, frame[:lengthPrefixBytes+1], 1)
	survives(t, b, a, maxSilentTicks)
	b.tickHeartbeats()
	rest(t, a)
}

func TestCongestionExcusesSilence(t *testing.T) {
	times := timeless
	times.slowFrameThreshold = -1 // every frame is slow
	b := start(t, "b", anyPort, times)
	b.SetPeers(uid, []Peer{{Name: "a"}, {Name: "c"}})
	a, begun := b.join(), onWire(t, 0)[:lengthPrefixBytes+1]
	b.feed(a, begun, 1)
	c := b.call(formatGreeting(uid, "c", "b") + handshakeConfirmLine)
	b.feed(c, begun, 1)
	for range maxSilentTicksIfCongested {
		survives(t, b, a, 1)
		b.feed(c, "x", 1)
	}
	b.tickHeartbeats()
	rest(t, a)
}

// a sends no heartbeats, as if TCP held them back, but it answers on its port.
func TestProbeExcusesSilence(t *testing.T) {
	a, b := start(t, "a", anyPort, timeless), start(t, "b", anyPort, timeless)
	a.meet(b)
	b.meet(a)
	b.Send(0, []string{"a"}, partial(0))
	a.expect(0)
	b.mu.Lock()
	c := b.peers["a"].conn
	b.mu.Unlock()
	for i := range maxSilentTicksIfCongested {
		b.tickHeartbeats()
		if i == silentTicksBeforeProbe {
			until(t, "a has answered the probe", c.probeAnswered.Load)
		}
	}
	a.Send(0, []string{"b"}, partial(1))
	b.expect(1)
	if !c.receivedSinceTick.Load() {
		t.Error("the message came over a new connection")
	}
}

func TestBufferReturnsAfterItsLastReceiver(t *testing.T) {
	defer floats.Keep()()
	b := start(t, "b", anyPort, timeless)
	b.SetPeers(uid, []Peer{{Name: "a"}, {Name: "c"}})
	m, frame := partial(0), onWire(t, 0)
	b.Send(0, []string{"a", "c", "unknown"}, m)
	expectBytes(t, b.join(), frame)
	until(t, "the write has ended", func() bool { return b.Stats().SentBytes > 0 })
	if floats.GetBuffer(len(m.Data)) == m.Buffer {
		t.Fatal("the buffer was reused while a queue had it")
	}
	b.SetPeers(uid, nil)
	if floats.GetBuffer(len(m.Data)) != m.Buffer {
		t.Error("the buffer was not released")
	}
}
