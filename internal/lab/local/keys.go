package local

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"path/filepath"

	"convoy/internal/system/link"
	"convoy/keys"
)

// openAuthority makes the cluster's authority unless its folder has one, and returns an admin's
// key. That is nil without Options.Keys.
func (c *Cluster) openAuthority() (_ *keys.Ring, err error) {
	if !c.o.Keys {
		return nil, nil
	}
	if c.authority, err = keys.InitOrOpen(filepath.Join(c.o.Dir, "keys")); err != nil {
		return nil, err
	}
	return c.key(adminName)
}

const adminName = "admin"

// keyFolder makes the key of a process or of the admin, unless it exists.
func (c *Cluster) keyFolder(name string) (string, error) {
	id := keys.Identity{Role: keys.Worker, Name: name}
	if _, serves := c.addresses[name]; serves {
		id.Role = keys.Coordinator
	} else if name == adminName {
		id.Role = keys.Admin
	}
	dir, err := c.authority.Add(id, keys.DefaultLifetime)
	if errors.Is(err, fs.ErrExist) {
		err = nil
	}
	return dir, err
}

func (c *Cluster) key(name string) (*keys.Ring, error) {
	dir, err := c.keyFolder(name)
	if err != nil {
		return nil, err
	}
	return keys.Open(dir)
}

// securityFlags returns the flags that the named process needs for its addresses.
func (c *Cluster) securityFlags(name string) ([]string, error) {
	switch {
	case c.o.Keys:
		dir, err := c.keyFolder(name)
		return []string{"--tls", dir}, err
	case c.o.Hosts:
		return []string{"--insecure"}, nil
	}
	return nil, nil
}

// decrypter lets a proxy read the messages between the named process and NATS: it shows each
// side the other's key. It is nil without Options.Keys.
func (c *Cluster) decrypter(name string) (link.Wrap, error) {
	if !c.o.Keys {
		return nil, nil
	}
	own, err := c.key(name)
	nats, failed := c.key(NATSName)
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
