package cli

import (
	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/cluster/compute"
)

// FeatureMemory is the name of the flag that FeatureMemoryFlag adds.
const FeatureMemory = "feature-memory"

// FeatureMemoryFlag adds the limit of the features that a process keeps, in bytes.
func FeatureMemoryFlag(flags *pflag.FlagSet, bytes *int64) {
	*bytes = compute.DefaultFeatureCacheBytes
	flags.Var(MebibytesFlag(bytes), FeatureMemory, "maximum memory for the feature cache, which holds the outputs of frozen layers; reduced if training needs the memory; 0 disables it (variable "+variable(FeatureMemory)+")")
	help.Performance.Add(flags, FeatureMemory)
}
