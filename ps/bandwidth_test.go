package ps_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/ps/bandwidth"
)

// scanLinks scans hosts with some bandwidths, the leader's first. disturb may change a probe's result.
func scanLinks(t *testing.T, rates []float64, direct bool, disturb func(bandwidth.Probe) float64) (slow []int, waves int) {
	t.Helper()
	hosts := slices.Repeat([]bandwidth.Host{{Dialable: true}}, len(rates))
	hosts[bandwidth.LeaderHostIndex].Dialable = false
	s := bandwidth.NewScan(hosts, direct)
	for probes, _ := s.NextProbes(); len(probes) > 0; probes, _ = s.NextProbes() {
		waves++
		for i, p := range probes {
			if slices.ContainsFunc(probes[:i], func(o bandwidth.Probe) bool {
				return o.SenderAndReceiverHosts[0] == p.SenderAndReceiverHosts[0] || o.SenderAndReceiverHosts[1] == p.SenderAndReceiverHosts[1]
			}) {
				t.Fatalf("the probes %v share a link", probes)
			}
			s.RecordResult(p, disturb(p)*min(rates[p.SenderAndReceiverHosts[0]], rates[p.SenderAndReceiverHosts[1]]))
		}
	}
	for host := range hosts {
		if s.Link(host).IsSlow() {
			slow = append(slow, host)
		}
	}
	return slow, waves
}

func undisturbed(bandwidth.Probe) float64 { return 1 }

func TestAScanBlamesOnlySlowLinks(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 300 {
		rates, direct := slices.Repeat([]float64{100}, 3+r.IntN(7)), r.IntN(3) > 0
		want := r.Perm(len(rates))[:r.IntN(len(rates)-1)]
		want = slices.DeleteFunc(want, func(host int) bool { return !direct && host == bandwidth.LeaderHostIndex })
		for _, host := range want {
			rates[host] = 10
		}
		slices.Sort(want)
		if slow, _ := scanLinks(t, rates, direct, undisturbed); !slices.Equal(slow, want) {
			t.Fatalf("of %v (direct: %v), %v are called slow", rates, direct, slow)
		}
	}
}

func TestBusyCoresAreNotASlowLink(t *testing.T) {
	received := 0
	for name, disturb := range map[string]func(bandwidth.Probe) float64{
		"the probes of a host scatter": func(p bandwidth.Probe) float64 {
			if p.SenderAndReceiverHosts[1] != 2 {
				return 1
			}
			received++
			return []float64{0.3, 0.5, 0.2, 0.9}[received-1]
		},
		"all short probes of a host wait": func(p bandwidth.Probe) float64 {
			return map[bool]float64{true: 0.2, false: 0.9}[!p.IsLongProbe && slices.Contains(p.SenderAndReceiverHosts[:], 2)]
		},
		"one probe seems too fast": func(p bandwidth.Probe) float64 {
			return map[bool]float64{true: 2.5, false: 0.9}[!p.IsLongProbe && p.SenderAndReceiverHosts == [2]int{1, 2}]
		},
	} {
		if slow, _ := scanLinks(t, slices.Repeat([]float64{30}, 5), true, disturb); slow != nil {
			t.Errorf("%s: %v are called slow", name, slow)
		}
	}
}

// Its gradients can reach the leader over the bus.
func TestAClosedHostIsComparedWithTheLeader(t *testing.T) {
	rates := []float64{100, 10, 10, 100}
	s := bandwidth.NewScan([]bandwidth.Host{{}, {Dialable: true}, {Dialable: true}, {}}, true)
	for probes, _ := s.NextProbes(); len(probes) > 0; probes, _ = s.NextProbes() {
		for _, p := range probes {
			s.RecordResult(p, min(rates[p.SenderAndReceiverHosts[0]], rates[p.SenderAndReceiverHosts[1]]))
		}
	}
	if closed, open := s.Link(3), s.Link(1); closed.RateForPlanning(bandwidth.Uplink) != 100 || !open.IsSlow() {
		t.Errorf("the closed host has %+v, and an open one %+v", closed, open)
	}
}

func TestACongestedLinkGetsASecondChance(t *testing.T) {
	rates := []float64{100, 100, 100, 2}
	s, congested := bandwidth.NewScan([]bandwidth.Host{{}, {Dialable: true}, {Dialable: true}, {Dialable: true}}, true), true
	for probes, _ := s.NextProbes(); len(probes) > 0; probes, _ = s.NextProbes() {
		for _, p := range probes {
			if congested && slices.Contains(p.SenderAndReceiverHosts[:], 3) {
				s.RecordFailure(p)
			} else {
				s.RecordResult(p, min(rates[p.SenderAndReceiverHosts[0]], rates[p.SenderAndReceiverHosts[1]]))
			}
		}
		congested = false
	}
	if link := s.Link(3); !link.IsSlow() {
		t.Errorf("the link is %+v", link)
	}
}

func TestALargeScanTakesFewWaves(t *testing.T) {
	rates := slices.Repeat([]float64{100}, 1000)
	rates[17] = 5
	if slow, waves := scanLinks(t, rates, true, undisturbed); !slices.Equal(slow, []int{17}) || waves > 4 {
		t.Errorf("%v are slow after %d waves", slow, waves)
	}
}
