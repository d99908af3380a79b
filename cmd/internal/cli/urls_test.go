package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestURLs(t *testing.T) {
	u := URLs{List: []string{"nats://127.0.0.1:4222"}}
	flags := pflag.NewFlagSet("test", pflag.ContinueOnError)
	flags.Var(&u, "nats", "servers")
	if err := flags.Parse([]string{"--nats", `nats://me:s3"cret@a:1, b:2`, "--nats", "s3cret@c:3"}); err != nil {
		t.Fatal(err)
	}
	if want := []string{`nats://me:s3"cret@a:1`, "b:2", "s3cret@c:3"}; !slices.Equal(u.List, want) {
		t.Errorf("%q, want %q", u.List, want)
	}
	if strings.Contains(u.String(), "cret") || !strings.Contains(u.String(), "c:3") {
		t.Errorf("it is shown as %s", &u)
	}
}
