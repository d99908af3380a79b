// Package ports reserves loopback ports for servers that stop and start again.
//
// A port that the system chooses is lost when its listener closes: any connection or listener may
// get it next. A reserved port lies below that range. Its process holds the UDP port of the same
// number until it ends, which keeps other processes from reserving it.
package ports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"

	"convoy/internal/system/bounded"
)

const (
	host      = "127.0.0.1"
	firstPort = 10000
	tries     = 1000
)

// claims keeps the UDP sockets, which the garbage collector would close.
var claims sync.Map

// Listen reserves a port and listens on it.
func Listen() (l net.Listener, err error) {
	end := firstEphemeral()
	for range tries {
		if l, err = claim(net.JoinHostPort(host, strconv.Itoa(firstPort+rand.IntN(end-firstPort)))); err == nil {
			return l, nil
		}
	}
	return nil, fmt.Errorf("no free port between %d and %d: %w: end the programs that use them", firstPort, end, err)
}

// Reserve reserves a port, and returns it as host:port.
func Reserve() (string, error) {
	l, err := Listen()
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

func claim(address string) (net.Listener, error) {
	held, err := net.ListenPacket("udp", address)
	if err != nil {
		return nil, err
	}
	claims.Store(address, held)
	return net.Listen("tcp", address)
}

// firstEphemeral returns the first port that the system uses for outgoing connections.
func firstEphemeral() int {
	const usual = 32768
	text, _ := bounded.ReadFile("/proc/sys/net/ipv4/ip_local_port_range", bounded.Small) // only Linux has it
	var first int
	if _, err := fmt.Sscan(string(text), &first); err != nil || first < firstPort+tries {
		return usual
	}
	return first
}
