// Package lobby limits the connections whose callers have not shown a key yet.
//
// A server enters each connection that it accepts, and takes it out after the handshake. If there are
// too many, the oldest connection of the address that has the most is closed. So idle connections
// cannot lock out members, whose handshakes take a moment. All ports of a process share one lobby, as
// they share its file descriptors.
package lobby

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Most is the limit for all addresses: 1024, or a quarter of the files that the process may open.
var Most = sync.OnceValue(func() int { return int(min(1024, max(openFiles()/4, 2))) })

// MostOfOne is the limit for one address. Hundreds of workers may start behind one NAT.
func MostOfOne() int { return Most() / 2 }

var process lobby

// Enter counts a TCP connection until it leaves or is closed.
func Enter(conn net.Conn) {
	if displaced := process.enter(conn, Most(), MostOfOne()); displaced != nil {
		_ = displaced.Close() // its server sees the end
	}
}

// spareFor is the time after which members give up a handshake and try again.
const spareFor = 2 * time.Second

// Spare gives a connection whose handshake has begun the time to finish it: newer ones of its address
// are closed first. Otherwise a crowd of members would keep displacing each other.
func Spare(conn net.Conn) { process.spare(conn) }

// Leave stops counting a connection. conn may wrap the one that has entered.
func Leave(conn net.Conn) { process.leave(conn) }

// Listener returns a listener that enters the connections of l, and does not wrap them.
func Listener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		Enter(conn)
	}
	return conn, err
}

type lobby struct {
	mu      sync.Mutex
	guests  []guest // the oldest first
	sources map[netip.Prefix]int
}

type guest struct {
	conn          net.Conn
	local, remote netip.AddrPort
	source        netip.Prefix
	spared        time.Time // until when
}

// guestOf takes a /64 network of IPv6 for one source, since one machine can use all of it.
func guestOf(conn net.Conn) (_ guest, tcp bool) {
	local, _ := conn.LocalAddr().(*net.TCPAddr)
	remote, tcp := conn.RemoteAddr().(*net.TCPAddr)
	ip := remote.AddrPort().Addr().Unmap()
	source, _ := ip.Prefix(min(ip.BitLen(), 64)) // the length is valid
	return guest{conn: conn, local: local.AddrPort(), remote: remote.AddrPort(), source: source}, tcp
}

// enter returns the connection to close, or nil.
func (l *lobby) enter(conn net.Conn, most, mostOfOne int) (displaced net.Conn) {
	g, tcp := guestOf(conn)
	if !tcp {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sources == nil {
		l.sources = map[netip.Prefix]int{}
	}
	l.guests = append(l.guests, g)
	l.sources[g.source]++
	full := func() bool { return len(l.guests) > most || l.sources[g.source] > mostOfOne }
	if full() {
		l.remove(func(g guest) bool { return closed(g.conn) })
	}
	if !full() {
		return nil
	}
	largest := 0
	for _, n := range l.sources {
		largest = max(largest, n)
	}
	crowded, now := func(g guest) bool { return l.sources[g.source] == largest }, time.Now()
	i := slices.IndexFunc(l.guests, func(g guest) bool { return crowded(g) && !now.Before(g.spared) })
	if i < 0 {
		i = slices.IndexFunc(l.guests, crowded)
	}
	oldest := l.guests[i]
	l.remove(oldest.is)
	return oldest.conn
}

func (l *lobby) spare(conn net.Conn) {
	g, _ := guestOf(conn) // others have not entered
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.guests, g.is); i >= 0 {
		l.guests[i].spared = time.Now().Add(spareFor)
	}
}

func (l *lobby) leave(conn net.Conn) {
	if g, tcp := guestOf(conn); tcp {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.remove(g.is)
	}
}

func (g guest) is(other guest) bool { return g.remote == other.remote && g.local == other.local }

func (l *lobby) remove(gone func(guest) bool) {
	l.guests = slices.DeleteFunc(l.guests, func(g guest) bool {
		if !gone(g) {
			return false
		}
		if l.sources[g.source]--; l.sources[g.source] == 0 {
			delete(l.sources, g.source)
		}
		return true
	})
}

// closed reports whether this process has closed a socket. It is false for a wrapped one.
func closed(conn net.Conn) bool {
	socket, is := conn.(syscall.Conn)
	if !is {
		return false
	}
	raw, err := socket.SyscallConn()
	return err != nil || raw.Control(func(uintptr) {}) != nil
}
