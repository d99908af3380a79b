package cli

import (
	"errors"
	"fmt"
	"net"
	"strconv"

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
	if err == nil {
		var port int
		if port, err = strconv.Atoi(text); err == nil && (port < 0 || port > 65535) {
			err = errors.New("no such port")
		}
		if err == nil {
			return host, port, nil
		}
	}
	return "", 0, failure.Usage(fmt.Errorf("%s %q: want host:port, such as 127.0.0.1:7070", flag, address))
}
