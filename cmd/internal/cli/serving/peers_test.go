//go:build long

package serving

import (
	"slices"
	"testing"

	"github.com/spf13/pflag"

	"convoy/ps/raftnode"
)

func TestPeersWithoutPorts(t *testing.T) {
	var f Flags
	var flags pflag.FlagSet
	f.Flags(&flags)
	if err := flags.Parse([]string{"--id", "b", "--peers", "a=10.0.0.1,b=10.0.0.2,c=fd00::3", "--nats-listen", "10.0.0.2:4333"}); err != nil {
		t.Fatal(err)
	}
	if err := f.atOwnHost(&flags); err != nil {
		t.Fatal(err)
	}
	cfg, err := f.config()
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Listen != "10.0.0.2:7070" || cfg.RaftListen != "10.0.0.2:7071" {
		t.Errorf("serves at %s, Raft at %s", cfg.Listen, cfg.RaftListen)
	}
	if want := (raftnode.Member{ID: "c", Address: "[fd00::3]:7070", RaftAddress: "[fd00::3]:7071"}); cfg.Members[2] != want {
		t.Errorf("peer %+v, want %+v", cfg.Members[2], want)
	}
	n := cfg.Embedded
	if n.Host != "10.0.0.2" || n.Port != 4333 || n.ClusterPort != 6222 || !slices.Equal(n.Routes, []string{"nats://10.0.0.1:6222", "nats://10.0.0.2:6222", "nats://[fd00::3]:6222"}) {
		t.Errorf("NATS server %+v", n)
	}
}
