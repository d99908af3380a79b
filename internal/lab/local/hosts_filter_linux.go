package local

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"

	"github.com/vishvananda/netlink"
)

// CheckLoss returns an error if the program that Lose needs is missing.
func CheckLoss() error {
	if _, err := exec.LookPath("nft"); err != nil {
		return errors.New("packet loss needs the program nft on PATH: install nftables, such as with `apt-get install nftables`")
	}
	return nil
}

// lossRules drop some of a million packets that arrive at an interface. The receiver drops them,
// because TCP is told of a drop on its own host. Not every kernel has netem.
const lossRules = `add table ip loss
add chain ip loss arriving { type filter hook prerouting priority 0; }
flush chain ip loss arriving
add rule ip loss arriving iifname %q numgen random mod 1000000 < %.0f drop`

// Lose makes every host lose a share of the arriving packets, from 0 to less than 1.
//
// Hosts then send packets of 1,500 bytes, as on a wire, which costs CPU time. Otherwise up to
// 64 kB travel as one packet (GSO), and would be lost together.
func (n *Network) Lose(share float64) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for name, host := range n.hosts {
		if err := within(host, func() error { return lose(share) }); err != nil {
			return fmt.Errorf("packet loss on the link of %s: %w", name, err)
		}
	}
	return nil
}

// lose runs within a host's namespace.
func lose(share float64) error {
	l, err := netlink.LinkByName(port)
	if err != nil {
		return err
	}
	if err := netlink.LinkSetGSOMaxSegs(l, 1); err != nil {
		return err
	}
	return nft(fmt.Sprintf(lossRules, port, 1e6*share))
}

// firewallRules drop the first packet of each connection that arrives at an interface, so that the
// caller gets no answer.
const firewallRules = `add table ip firewall
add chain ip firewall arriving { type filter hook input priority 0; }
flush chain ip firewall arriving
add rule ip firewall arriving iifname %q tcp flags & (syn | ack) == syn drop`

// nft applies rules of nftables to the calling thread's namespace.
func nft(rules string) error {
	out, err := exec.Command("nft", rules).CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("%w: install nftables, such as with `apt-get install nftables`", err)
	}
	if err != nil {
		return fmt.Errorf("nft: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}
