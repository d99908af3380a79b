package local

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"path/filepath"
	"slices"

	"convoy/internal/system/link"
	"convoy/keys"
)

// account returns where the processes find their authority.
func (c *Cluster) account() keys.Account {
	if c.o.Shared {
		return keys.ThisAccount()
	}
	return keys.Account{Config: filepath.Join(c.o.Dir, "keys")}
}

// securityVariable returns the environment variable that tells a process which keys to use.
func (c *Cluster) securityVariable() string {
	if c.o.Insecure {
		return keys.InsecureVariable + "=true"
	}
	return keys.ConfigVariable + "=" + c.account().Config
}

// decrypter lets a proxy read the messages between the named process and NATS: it shows each
// side the other's key. It is nil with Options.Insecure.
func (c *Cluster) decrypter(name string) (link.Wrap, error) {
	if c.o.Insecure {
		return nil, nil
	}
	id := keys.Identity{Role: keys.Worker, Name: name}
	if slices.Contains(c.replicas, name) {
		id.Role = keys.Coordinator
	}
	own, err := c.account().Key(id)
	nats, failed := c.account().Key(keys.Identity{Role: keys.Coordinator, Name: NATSName})
	return func(ctx context.Context, near, far net.Conn) (net.Conn, net.Conn, error) {
		greeting, err := bufio.NewReader(far).ReadSlice('\n')
		if err == nil {
			_, err = near.Write(greeting)
		}
		if err != nil {
			return nil, nil, err
		}
		secure := tls.Server(near, nats.Config(own.Self().Role))
		return secure, tls.Client(far, own.Config(keys.Coordinator)), secure.HandshakeContext(ctx)
	}, errors.Join(err, failed)
}
