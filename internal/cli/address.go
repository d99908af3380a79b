package cli

import (
	"net"
	"strconv"

	"github.com/spf13/pflag"

	"convoy/internal/system/failure"
)

// CheckAddress returns an error if a flag is set and its value is not an address.
func CheckAddress(flag, address string) error {
	if address == "" {
		return nil
	}
	_, _, err := HostPort(flag, address)
	return err
}

// HostPort splits an address. Its port must be a number.
func HostPort(flag, address string) (string, int, error) {
	host, text, err := net.SplitHostPort(address)
	port, notNumber := strconv.Atoi(text)
	if err != nil || notNumber != nil || port < 0 || port > 65535 {
		return "", 0, failure.Usagef("%s %q: want host:port, such as 127.0.0.1:7070", flag, address)
	}
	return host, port, nil
}

// ClusterFlag adds --cluster.
func ClusterFlag(flags *pflag.FlagSet, name *string) {
	flags.StringVar(name, "cluster", "convoy", "name of the cluster, the same for all processes")
}
