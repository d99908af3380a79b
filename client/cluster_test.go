//go:build long

package client_test

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"os"
	"sync"
	"testing"

	"go.uber.org/goleak"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/internal/coordinator"
	"convoy/worker"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(withCluster{m}) }

// withCluster runs the tests beside the cluster that the example talks to.
type withCluster struct{ m *testing.M }

func (w withCluster) Run() int {
	dir, err := os.MkdirTemp("", "convoy-client-")
	if err != nil {
		log.Fatal(err)
	}
	stop, err := serve(dir)
	if err != nil {
		log.Fatal(err)
	}
	code := w.m.Run()
	if err := errors.Join(stop(), os.RemoveAll(dir)); err != nil {
		log.Print(err)
		code = max(code, 1)
	}
	return code
}

// serve starts a cluster of one coordinator and one worker in this process, and sets
// CONVOY_ADDR to its address.
func serve(dir string) (stop func() error, err error) {
	server, err := coordinator.Open(coordinator.Config{InProcess: true, Dir: dir})
	if err != nil {
		return nil, err
	}
	cl, err := client.Dial(server.Addr(), client.Options{Dialer: server.Dial})
	if err != nil {
		return nil, err
	}
	w, err := worker.New(worker.Config{ID: "w1", ClusterName: "convoy", Threads: 1, CacheDir: dir + "/cache", Transport: server.Transport(), CoordinatorConns: cl.Connections, Log: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	if err := os.Setenv(client.AddressVariable, listener.Addr().String()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	var failed [2]error
	all.Go(func() { failed[0] = server.Run(ctx) })
	all.Go(func() { failed[1] = w.Run(ctx) })
	all.Go(func() { forward(ctx, listener, server) })
	return func() error {
		cancel()
		err := listener.Close()
		all.Wait()
		return errors.Join(err, failed[0], failed[1], cl.Close())
	}, nil
}

// forward connects TCP clients with a server that listens only in this process.
func forward(ctx context.Context, l net.Listener, server *coordinator.Server) {
	var open sync.WaitGroup
	defer open.Wait()
	for {
		outside, err := l.Accept()
		if err != nil {
			return
		}
		inside, err := server.Dial(ctx, server.Addr())
		if err != nil {
			log.Print(errors.Join(err, outside.Close()))
			continue
		}
		for _, way := range [][2]net.Conn{{outside, inside}, {inside, outside}} {
			open.Go(func() {
				_, _ = io.Copy(way[0], way[1]) // ends when either side closes
				_, _ = way[0].Close(), way[1].Close()
			})
		}
	}
}
