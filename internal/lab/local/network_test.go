//go:build long

package local

import (
	"slices"
	"testing"

	"convoy/internal/test/skip"
)

// TestHosts trains on processes with network links of their own.
func TestHosts(t *testing.T) {
	skip.Long(t, skip.Race)
	n, err := NewNetwork(0)
	if err != nil {
		t.Skip("this test makes network namespaces: ", err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	s := start(t, Options{Replicas: 2, Workers: 3, Hosts: true})
	id := s.submit()
	s.further(id, 1)
	s.must(s.LimitLinks(1e9, 0))
	s.further(id, 1)
	traffic, err := s.Traffic()
	s.must(err)
	all := slices.Concat(s.Replicas(), s.Workers())
	if len(traffic) != len(all) {
		t.Errorf("traffic of %d links, want those of %v", len(traffic), all)
	}
	const gradient = 4 * 61706 // bytes of LeNet's
	for _, name := range all {
		if got := traffic[name]; got.Received < gradient {
			t.Errorf("%s has received %d bytes, want a gradient at least", name, got.Received)
		}
	}
	if a, b, c := s.NATSOf("w1"), s.NATSOf("w2"), s.NATSOf("w3"); a != "r1" || b != "r2" || c != "r1" {
		t.Errorf("the workers use the NATS servers of %s, %s and %s", a, b, c)
	}
}
