package local

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// A link delays only what its host receives. So a packet between two hosts is delayed once.

// inFlight is how many packets a link holds back at most.
const inFlight = 1 << 15

// netemHandle is the handle of a link's netem, which is the parent of its token bucket.
const netemHandle = 2

func netem(l netlink.Link, delay time.Duration) *netlink.Netem {
	return netlink.NewNetem(
		netlink.QdiscAttrs{LinkIndex: l.Attrs().Index, Parent: netlink.HANDLE_ROOT, Handle: netlink.MakeHandle(netemHandle, 0)},
		netlink.NetemQdiscAttrs{Latency: uint32(delay.Microseconds()), Limit: inFlight})
}

// hasNetem tries netem on an interface, and removes it again.
func hasNetem(h *netlink.Handle, l netlink.Link) bool {
	q := netem(l, time.Millisecond)
	return h.QdiscAdd(q) == nil && h.QdiscDel(q) == nil
}

// A cable takes the place of a veth pair if the kernel has no netem. Its ends are two TAP
// interfaces, and this process copies the packets between them.
type cable struct {
	ends    [2]*os.File
	copying sync.WaitGroup
}

// newCable connects an interface with that name in hub to a host's port.
func newCable(hub, host netns.NsHandle, name string, delay time.Duration) (*cable, error) {
	near, err := openTAP(hub, name)
	if err != nil {
		return nil, err
	}
	far, err := openTAP(host, port)
	if err != nil {
		return nil, errors.Join(err, near.Close())
	}
	c := &cable{ends: [2]*os.File{near, far}}
	late := make(chan packet, inFlight)
	c.copying.Go(func() { eachPacket(far, func(p []byte) { deliver(near, p) }) })
	c.copying.Go(func() {
		defer close(late)
		eachPacket(near, func(p []byte) { late <- packet{bytes.Clone(p), time.Now().Add(delay)} })
	})
	c.copying.Go(func() {
		for p := range late {
			time.Sleep(time.Until(p.due))
			deliver(far, p.bytes)
		}
	})
	return c, nil
}

type packet struct {
	bytes []byte
	due   time.Time
}

// eachPacket reads until the end is closed.
func eachPacket(end *os.File, see func([]byte)) {
	buffer := make([]byte, 128<<10)
	for {
		n, err := end.Read(buffer)
		if err != nil {
			return
		}
		see(buffer[:n])
	}
}

// deliver loses the packet if the interface is down, as a wire would.
func deliver(end *os.File, p []byte) { _, _ = end.Write(p) }

func (c *cable) close() error {
	err := errors.Join(c.ends[0].Close(), c.ends[1].Close())
	c.copying.Wait()
	return err
}

// openTAP makes an interface that exists until the file is closed. Like a veth it passes up to
// 64 kB as one packet, without checksums.
func openTAP(ns netns.NsHandle, name string) (end *os.File, err error) {
	const device = "/dev/net/tun"
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	err = within(ns, func() error {
		fd, err := unix.Open(device, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		if err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err == nil {
			err = unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4)
		}
		if err != nil {
			return errors.Join(err, unix.Close(fd))
		}
		end = os.NewFile(uintptr(fd), device)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("a delay needs netem or %s: %w: load the kernel's module sch_netem or tun", device, err)
	}
	return end, nil
}
