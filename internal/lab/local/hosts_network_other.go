//go:build !linux

package local

import (
	"context"
	"errors"
	"net"
	"time"
)

// Network does not exist on this system.
type Network struct{}

var errSystem = errors.New("only Linux can give each process a network link of its own")

// NewNetwork returns an error.
func NewNetwork(time.Duration) (*Network, error) { return nil, errSystem }

// Add returns an error.
func (*Network) Add(string) (string, error) { return "", errSystem }

// Limit returns an error.
func (*Network) Limit(Bandwidth) error { return errSystem }

// Shape returns an error.
func (*Network) Shape(string, Link) error { return errSystem }

// CheckLoss returns an error.
func CheckLoss() error { return errSystem }

// Lose returns an error.
func (*Network) Lose(float64) error { return errSystem }

// Start returns an error.
func (*Network) Start(string, func() error) error { return errSystem }

// Dial returns an error.
func (*Network) Dial(context.Context, string) (net.Conn, error) { return nil, errSystem }

// Traffic returns an error.
func (*Network) Traffic() (map[string]Traffic, error) { return nil, errSystem }

// Close does nothing.
func (*Network) Close() error { return nil }
