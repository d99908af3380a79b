package local

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// Network is a bridge and the hosts that are connected to it. Its methods are safe for
// concurrent use.
type Network struct {
	hub    netns.NsHandle  // namespace of the bridge
	links  *netlink.Handle // to the interfaces in hub
	bridge int             // its index
	delay  time.Duration
	netem  bool // the kernel delays; otherwise cables do

	mu     sync.Mutex
	hosts  map[string]netns.NsHandle
	cables []*cable
}

// port is the name of a host's only interface besides loopback.
const port = "eth0"

// address returns the address of the host with that number. The bridge has number 1.
func address(number int) net.IP { return net.IPv4(10, 199, byte(number>>8), byte(number)) }

// NewNetwork makes a network without hosts, in which a packet takes delay from one host to another. It
// needs root. The caller has to Close it.
func NewNetwork(delay time.Duration) (*Network, error) {
	hub, err := newNamespace()
	if errors.Is(err, unix.EPERM) {
		return nil, errors.New("only root can give each process a network link of its own: run the command with sudo")
	}
	if err != nil {
		return nil, fmt.Errorf("network namespace: %w", err)
	}
	n := &Network{hub: hub, delay: delay, hosts: map[string]netns.NsHandle{}}
	if err := n.addBridge(); err != nil {
		return nil, errors.Join(fmt.Errorf("bridge in a network namespace: %w", err), n.Close())
	}
	return n, nil
}

func (n *Network) addBridge() (err error) {
	if n.links, err = netlink.NewHandleAt(n.hub, unix.NETLINK_ROUTE); err != nil {
		return err
	}
	a := netlink.NewLinkAttrs()
	a.Name = "bridge"
	if err := n.links.LinkAdd(&netlink.Bridge{LinkAttrs: a}); err != nil {
		return err
	}
	bridge, err := enable(n.links, a.Name)
	if err != nil {
		return err
	}
	n.bridge, n.netem = bridge.Attrs().Index, n.delay > 0 && hasNetem(n.links, bridge)
	return assign(n.links, bridge, address(1))
}

// Add makes a host and returns its IP address. The next Limit applies to its link.
func (n *Network) Add(name string) (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, twice := n.hosts[name]; twice {
		return "", fmt.Errorf("host %s exists", name)
	}
	host, err := newNamespace()
	if err != nil {
		return "", fmt.Errorf("network namespace of %s: %w", name, err)
	}
	n.hosts[name] = host
	ip := address(len(n.hosts) + 1)
	if err := n.connect(name, host, ip); err != nil {
		return "", fmt.Errorf("network link of %s: %w", name, err)
	}
	return ip.String(), nil
}

// connect makes the link between a host and the bridge.
func (n *Network) connect(name string, host netns.NsHandle, ip net.IP) error {
	if err := n.addEnds(name, host); err != nil {
		return err
	}
	near, err := enable(n.links, name)
	if err == nil {
		err = n.links.LinkSetMasterByIndex(near, n.bridge)
	}
	if err == nil && n.netem {
		err = n.links.QdiscAdd(netem(near, n.delay))
	}
	if err != nil {
		return err
	}
	inside, err := netlink.NewHandleAt(host, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer inside.Close()
	if _, err := enable(inside, "lo"); err != nil {
		return err
	}
	far, err := enable(inside, port)
	if err != nil {
		return err
	}
	return assign(inside, far, ip)
}

// addEnds makes the two interfaces of a link.
func (n *Network) addEnds(name string, host netns.NsHandle) error {
	if n.delay > 0 && !n.netem {
		c, err := newCable(n.hub, host, name, n.delay)
		if err == nil {
			n.cables = append(n.cables, c)
		}
		return err
	}
	a := netlink.NewLinkAttrs()
	a.Name = name
	return n.links.LinkAdd(&netlink.Veth{LinkAttrs: a, PeerName: port, PeerNamespace: netlink.NsFd(host)})
}

// Limit caps the bandwidth of each host's link at rate, in each direction.
func (n *Network) Limit(rate Bandwidth) error {
	n.mu.Lock()
	names := slices.Collect(maps.Keys(n.hosts))
	n.mu.Unlock()
	for _, name := range names {
		if err := n.Shape(name, Link{Up: rate, Down: rate}); err != nil {
			return err
		}
	}
	return nil
}

// Shape caps the bandwidths of one host's link. A firewall stays once it is there.
func (n *Network) Shape(name string, l Link) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	host, known := n.hosts[name]
	if !known {
		return fmt.Errorf("no host %s", name)
	}
	parent := uint32(netlink.HANDLE_ROOT) // at the bridge
	if n.netem {
		parent = netlink.MakeHandle(netemHandle, 1)
	}
	inside, err := netlink.NewHandleAt(host, unix.NETLINK_ROUTE)
	if err == nil {
		defer inside.Close()
		err = errors.Join(limit(inside, port, netlink.HANDLE_ROOT, l.Up), limit(n.links, name, parent, l.Down))
	}
	if err == nil && l.Firewall {
		err = within(host, func() error { return nft(fmt.Sprintf(firewallRules, port)) })
	}
	if err != nil {
		return fmt.Errorf("limit the link of %s: %w", name, err)
	}
	return nil
}

// enable sets an interface up.
func enable(h *netlink.Handle, name string) (netlink.Link, error) {
	l, err := h.LinkByName(name)
	if err != nil {
		return nil, err
	}
	return l, h.LinkSetUp(l)
}

func assign(h *netlink.Handle, l netlink.Link, ip net.IP) error {
	return h.AddrAdd(l, &netlink.Addr{IPNet: &net.IPNet{IP: ip, Mask: net.CIDRMask(16, 32)}})
}

const (
	burst   = 256 << 10 // bytes that a link may carry immediately after a pause
	queueMS = 20        // how long a packet waits at most; later ones are dropped
)

// limit sets the rate at which an interface sends.
func limit(h *netlink.Handle, name string, parent uint32, rate Bandwidth) error {
	l, err := h.LinkByName(name)
	if err != nil {
		return err
	}
	bytes := uint64(rate) / 8 // per second
	return h.QdiscReplace(&netlink.Tbf{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: l.Attrs().Index, Parent: parent, Handle: netlink.MakeHandle(1, 0)},
		Rate:       bytes,
		Buffer:     netlink.Xmittime(bytes, burst),
		Limit:      uint32(bytes*queueMS/1000 + burst),
	})
}

// Start calls start, which starts a process, so that the process runs on the host.
func (n *Network) Start(name string, start func() error) error {
	n.mu.Lock()
	host, known := n.hosts[name]
	n.mu.Unlock()
	if !known {
		return fmt.Errorf("no host %s", name)
	}
	return within(host, start)
}

// Dial opens a TCP connection from the bridge to an address, host:port, of a host.
func (n *Network) Dial(ctx context.Context, address string) (conn net.Conn, err error) {
	err = within(n.hub, func() error {
		var d net.Dialer
		conn, err = d.DialContext(ctx, "tcp", address)
		return err
	})
	return conn, err
}

// headerBytes are those of Ethernet, IPv4 and TCP with timestamps in one packet.
const headerBytes = 14 + 20 + 32

// Traffic returns what each host has sent and received.
func (n *Network) Traffic() (map[string]Traffic, error) {
	list, err := n.links.LinkList()
	if err != nil {
		return nil, fmt.Errorf("counters of the network links: %w", err)
	}
	all := map[string]Traffic{}
	for _, l := range list {
		// The bridge's end of a link receives what the host sends.
		if a := l.Attrs(); a.MasterIndex == n.bridge && a.Statistics != nil {
			all[a.Name] = Traffic{Sent: a.Statistics.RxBytes, Received: a.Statistics.TxBytes, Headers: headerBytes * a.Statistics.RxPackets}
		}
	}
	return all, nil
}

// Close gives the network up. The kernel removes it when no process runs on its hosts and no
// connection of Dial is open.
func (n *Network) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.links != nil {
		n.links.Close()
	}
	errs := []error{n.hub.Close()}
	for _, host := range n.hosts {
		errs = append(errs, host.Close())
	}
	for _, c := range n.cables {
		errs = append(errs, c.close())
	}
	clear(n.hosts)
	n.cables = nil
	return errors.Join(errs...)
}

func newNamespace() (ns netns.NsHandle, err error) {
	err = aside(func() error {
		ns, err = netns.New()
		return err
	})
	return ns, err
}

// within calls do in a namespace. Sockets that do opens and processes that it starts belong to
// the namespace.
func within(ns netns.NsHandle, do func() error) error {
	return aside(func() error {
		if err := netns.Set(ns); err != nil {
			return err
		}
		return do()
	})
}

// aside calls do, which may change the namespace of its thread, and returns to the one before.
func aside(do func() error) error {
	runtime.LockOSThread()
	home, err := netns.Get()
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	err = do()
	if back := netns.Set(home); back != nil {
		// The thread stays locked, so that it ends with this goroutine and runs no other.
		return errors.Join(err, back, home.Close())
	}
	runtime.UnlockOSThread()
	return errors.Join(err, home.Close())
}
