package local

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/lists"
)

// This file gives processes on this machine network links of their own, as if each ran on
// a computer of its own.
//
// A host is a Linux network namespace. Its link is a pair of virtual interfaces (veth) that
// ends at a bridge in another namespace, and a token bucket (tbf) limits its bandwidth in each
// direction. The namespaces have no names, and the machine's own interfaces and addresses are
// not used. So networks cannot collide, and the kernel removes one with the last process that
// uses it, even if that is killed.
//
// Links can also add latency: with netem, or through this process if the kernel lacks it.

// Traffic is what a host has sent and received over its link, in bytes.
type Traffic struct {
	Sent, Received uint64
	Headers        uint64 // of Ethernet, IP and TCP, within Sent
}

// A Link describes the connection of one host.
type Link struct {
	Up, Down Bandwidth // at which the host sends and receives
	Firewall bool      // drops the SYN packets of connections to the host
}

// Bandwidth is a link's bandwidth in one direction, in bits per second. 0 means unlimited.
type Bandwidth uint64

const (
	mbit Bandwidth = 1e6
	gbit Bandwidth = 1e9

	least, most = mbit, 100 * gbit
)

// errRate is the error of texts that are not a rate.
var errRate = errors.New("want 1mbit to 100gbit, such as 100mbit or 2.5gbit")

// Set reads a rate as tc writes it, such as 10mbit or 1gbit.
func (r *Bandwidth) Set(text string) error {
	lower := strings.ToLower(text)
	unit := mbit
	number, found := strings.CutSuffix(lower, "mbit")
	if !found {
		unit = gbit
		if number, found = strings.CutSuffix(lower, "gbit"); !found {
			return errRate
		}
	}
	n, err := strconv.ParseFloat(number, 64)
	bits := math.Round(n * float64(unit))
	if err != nil || !(bits >= float64(least) && bits <= float64(most)) { // NaN is neither
		return errRate
	}
	*r = Bandwidth(bits)
	return nil
}

// String writes the rate as Set reads it.
func (r Bandwidth) String() string {
	switch {
	case r == 0:
		return ""
	case r < gbit:
		return fmt.Sprintf("%gmbit", float64(r)/float64(mbit))
	}
	return fmt.Sprintf("%ggbit", float64(r)/float64(gbit))
}

// Bandwidths is a flag with a list of rates.
type Bandwidths []Bandwidth

// Set reads rates with commas between them.
func (all *Bandwidths) Set(text string) error {
	var read Bandwidths
	for part := range strings.SplitSeq(text, ",") {
		var r Bandwidth
		if err := r.Set(part); err != nil {
			return err
		}
		read = append(read, r)
	}
	*all = read
	return nil
}

// Distinct returns each rate once, in the list's order.
func (all Bandwidths) Distinct() (distinct Bandwidths) {
	for _, r := range all {
		if !slices.Contains(distinct, r) {
			distinct = append(distinct, r)
		}
	}
	return distinct
}

// String writes the rates as Set reads them.
func (all Bandwidths) String() string {
	return strings.Join(lists.Map(all, Bandwidth.String), ",")
}

// Type names the flag's value in the help.
func (*Bandwidths) Type() string { return "rates" }
