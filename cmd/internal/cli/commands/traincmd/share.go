package traincmd

import (
	"cmp"
	"net"

	"github.com/spf13/pflag"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/joining"
	"convoy/internal/cluster/port"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/train"
)

// sharing has the flags that let other machines help.
type sharing struct {
	on                bool
	listen, advertise string
}

func (s *sharing) flags(flags *pflag.FlagSet) {
	flags.BoolVar(&s.on, "share", false, "let other machines join as workers, over TLS")
	flags.StringVar(&s.listen, "listen", "", "with --share, the address to listen on (default: port "+client.DefaultPort+" of all interfaces, or a free port); with --distributed, HOST:0")
	flags.StringVar(&s.advertise, "advertise", "", "with --share, the host:port to print for other machines (default: this machine's IP address)")
	help.Distributed.Add(flags, "share", "listen", "advertise")
}

// check checks the flags without opening a port.
func (s *sharing) check() error {
	if !s.on && (s.listen != "" || s.advertise != "") {
		return failure.Usagef("--listen and --advertise need --share: without it, train opens no port")
	}
	return cmp.Or(cli.CheckAddress("--listen", s.listen), cli.CheckAddress("--advertise", s.advertise))
}

// open returns the listener, or nil without --share.
func (s *sharing) open() (net.Listener, error) {
	if err := s.check(); err != nil || !s.on {
		return nil, err
	}
	l, err := net.Listen("tcp", cmp.Or(s.listen, ":"+client.DefaultPort))
	if s.listen == "" && platform.InUse(err) {
		l, err = net.Listen("tcp", ":0")
	}
	if err != nil {
		return nil, failure.Usagef("--share: %w: give --listen a free port of this machine", err)
	}
	s.advertise = cmp.Or(s.advertise, port.AddressToAdvertise(l.Addr()))
	return l, nil
}

func (s *sharing) invitation(e train.Shared) string {
	return "To add a machine, run there:  " + joining.Line(keys.Worker, []string{s.advertise}, e.Token)
}
