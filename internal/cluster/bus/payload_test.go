package bus

import (
	"context"
	"strings"
	"testing"

	"convoy/internal/test/testenv"
)

// TestSmallPayload: chunks are cut to what the server takes, and arrive.
func TestSmallPayload(t *testing.T) {
	s := startLimited(t, 0, 64<<10)
	defer s.stop()
	n, other := dial(t, s.url, nil), dial(t, s.url, nil)
	defer closeTransport(t, n)
	defer closeTransport(t, other)
	got := collect(t, other, JobBroadcastSubject("x", "j"))
	size := FloatsPerChunk(n, 128<<10)
	if size < 8<<10 || 4*size >= 64<<10 {
		t.Fatalf("chunks of %d floats where the server takes 64 kB", size)
	}
	m := chunk("c1", 0, size)
	publish(t, n, JobBroadcastSubject("x", "j"), m)
	if r := wait(t, got, "a chunk"); !sameMessage(r, m) {
		t.Error("another chunk arrived")
	}
	if own := FloatsPerChunk(NewInProcessTransport(), 5); own != 5 {
		t.Errorf("within a process chunks are cut to %d floats", own)
	}
}

func TestPayloadTooSmallForAnything(t *testing.T) {
	s := startLimited(t, 0, 4<<10)
	defer s.stop()
	n, err := Dial(context.Background(), Options{URLs: []string{s.url}, DialTimeout: testenv.PatienceLimit})
	if err == nil {
		closeTransport(t, n)
		t.Fatal("connected to a server that takes 4 kB")
	}
	if !strings.Contains(err.Error(), "max_payload") || !strings.Contains(err.Error(), "4096") {
		t.Errorf("error %v, want one that names max_payload and the limit", err)
	}
}
