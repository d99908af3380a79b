package embedded

import (
	"net"
	"reflect"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// This file reads unexported fields of nats-server, under the library's own locks, and changes none. The
// library's API cannot free a connection's queue: it cannot close a route at all, and a client that it
// has disconnected keeps its queue until the blocked write times out, minutes later. Only closing the
// socket ends that write. The tests of queues.go fail if an upgrade of the library changes these fields.

// A sendQueue is the outgoing data that waits for one client or route of a NATS server.
type sendQueue struct {
	connection any // identifies the client or the route
	peerName   string
	socket     net.Conn
	bytes      int64
}

// sendQueuesOf returns the queues that are not empty.
func sendQueuesOf(s *server.Server) (queues []sendQueue) {
	for _, c := range connectionsOf(s) {
		mu := fieldOf[sync.RWMutex](c, "mu")
		mu.Lock()
		if socket, bytes := *fieldOf[net.Conn](c, "nc"), *fieldOf[int64](c.FieldByName("out"), "pb"); socket != nil && bytes > 0 {
			// A route's name is the ID of the other server.
			name := fieldOf[server.ClientOpts](c, "opts").Name + " at " + socket.RemoteAddr().String()
			queues = append(queues, sendQueue{c.Addr().UnsafePointer(), "NATS connection " + name, socket, bytes})
		}
		mu.Unlock()
	}
	return queues
}

// connectionsOf returns the library's structs for the server's clients and routes.
func connectionsOf(s *server.Server) (connections []reflect.Value) {
	fields := reflect.ValueOf(s).Elem()
	mu := fieldOf[sync.RWMutex](fields, "mu")
	mu.RLock()
	defer mu.RUnlock()
	for _, client := range fields.FieldByName("clients").Seq2() {
		connections = append(connections, client.Elem())
	}
	for _, routePool := range fields.FieldByName("routes").Seq2() {
		for _, route := range routePool.Seq2() {
			if !route.IsNil() {
				connections = append(connections, route.Elem())
			}
		}
	}
	return connections
}

// fieldOf returns the address of a struct's field. It panics unless the field has the type T.
func fieldOf[T any](fields reflect.Value, name string) *T {
	field := fields.FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(*T)
}
