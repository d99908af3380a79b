package commands

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/client"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
)

func TestTheGoClientFindsTheClusterAsTheCommandLineDoes(t *testing.T) {
	skip.Long(t)
	joinsNothingYet(t)
	address := testenv.ReserveAddress(t)
	founder := runBeside(t, "coordinator serve --init --store a --id a --http off --listen "+address)
	typed(t, strings.TrimPrefix(founder.prints(`coordinator login .*`), "coordinator")+" --name ada")
	caller := func(addresses string) (string, error) {
		t.Helper()
		cl, err := client.Dial(addresses, client.Options{FailFast: true})
		if err != nil {
			return "", err
		}
		if _, err = cl.Cluster(t.Context()); err != nil {
			return "", errors.Join(err, cl.Close())
		}
		return cl.Key().Self().Name, cl.Close()
	}
	callsAs := func(addresses, want string) {
		t.Helper()
		if name, err := caller(addresses); name != want || err != nil {
			t.Errorf("Dial(%q) calls as %q, want %s: %v", addresses, name, want, err)
		}
	}
	login, err := keys.ThisAccount().Login()
	must(t, err)
	login.Learned = nil
	must(t, login.Save())
	callsAs("", "ada")
	callsAs(address, "ada")
	if login, err = keys.ThisAccount().Login(); err != nil || !slices.Contains(login.Learned, address) {
		t.Errorf("the client has not saved the cluster's addresses: %+v, %v", login, err)
	}

	t.Setenv(keys.Variable, filepath.Join("a", "key"))
	callsAs("", "a")
	t.Setenv(keys.Variable, "absent")
	if _, err := caller(""); err == nil || !strings.Contains(err.Error(), "absent") {
		t.Errorf("with a wrong %s: %v", keys.Variable, err)
	}
	typed(t, "train --job job.yaml --no-progress") // its own client needs no key
	t.Setenv(keys.Variable, "")

	elsewhere := testenv.ReserveAddress(t)
	t.Setenv(client.AddressVariable, elsewhere)
	if _, err := caller(""); err == nil || !strings.Contains(err.Error(), elsewhere) {
		t.Errorf("%s does not win over the login: %v", client.AddressVariable, err)
	}
	callsAs(address, "ada")
	t.Setenv(client.AddressVariable, "")

	must(t, os.WriteFile(filepath.Join(login.Dir, keys.MembershipFile), []byte("{"), 0o600))
	if _, err := caller(""); err == nil || !strings.Contains(err.Error(), "join again") {
		t.Errorf("with a damaged login: %v", err)
	}
}
