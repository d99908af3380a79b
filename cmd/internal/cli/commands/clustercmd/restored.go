package clustercmd

import (
	"bytes"
	"fmt"

	"convoy/cmd/internal/cli"
	"convoy/internal/cluster/backup"
	"convoy/internal/coordinator"
	"convoy/internal/system/platform"
	"convoy/keys"
)

const whereAuthority = "the folder that `serve --authority` named, or else the folder authority in the founder's data folder"

const lackingTokens = "an earlier release wrote this backup, and left out the records of tokens and keys. " +
	"The restored cluster refuses all tokens of that release: make new ones with `coordinator token create`. " +
	"Jobs keep their owners, and revoked keys stay revoked. A newcomer may get the name of a person without jobs"

// nextSteps says how to start the kind of cluster that a restored backup came from.
func nextSteps(c backup.Metadata, store string) []string {
	folder := platform.Quote(store)
	if c.ClusterName != cli.DefaultCluster {
		folder += " --cluster " + platform.Quote(c.ClusterName)
	}
	found := fmt.Sprintf("start one coordinator with `coordinator serve --init --store %s --authority DIR`, and let the others join with empty folders. "+
		"DIR is a copy of the old authority: %s. It keeps the logins and the workers' keys valid. "+
		"Without `--authority` everybody needs a new token, and an admin returns each owner's jobs with `coordinator token create --name NAME`", folder, whereAuthority)
	peers := fmt.Sprintf("restore the file for each coordinator, then start them with `coordinator serve --store %s` and their other flags, such as `--peers` and `--tls`", folder)
	var steps []string
	switch {
	case !c.ProtocolsShareOnePort && isOfThisAccount(c):
		steps = []string{fmt.Sprintf("start the cluster with `coordinator serve --store %s`; if it had several coordinators, restore the file for each, and add their `--peers`", folder)}
	case c.ProtocolsShareOnePort:
		steps = []string{found}
	case coordinator.BackupOmitsTokenRecords(c):
		steps = []string{"if the cluster was founded with `serve --init`, " + found, "otherwise " + peers}
	case c.FSMState.Tokens != nil:
		steps = []string{peers + ". The cluster takes tokens again after `coordinator token enable DIR`"}
	default:
		steps = []string{peers}
	}
	return append(steps, "the restored cluster knows nothing that happened after the backup: repeat later evictions and revocations")
}

// isOfThisAccount reports whether a backup comes from a local cluster with this account's keys, which needs no
// further step to take tokens.
func isOfThisAccount(c backup.Metadata) bool {
	authority, err := keys.ThisAccount().OpenAuthority()
	if err != nil {
		return false
	}
	ring, err := authority.Ring()
	if err != nil {
		return false
	}
	pin := ring.Pin()
	return bytes.Equal(c.FSMState.Tokens.GetPin(), pin[:])
}
