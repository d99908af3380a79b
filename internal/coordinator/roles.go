package coordinator

import (
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1alpha"

	"convoy/api"
	"convoy/keys"
)

// rpcAccessPolicy says who may call a gRPC method in a cluster with TLS keys. Coordinators may call every
// method, because they forward the calls of others.
type rpcAccessPolicy struct {
	allowedRoles []keys.Role
	ownerOnly    bool // a user may call it only for that user's own job, sweep or dataset
	audited      bool // each call is written to the audit log, with the caller's name
}

var (
	workerAndHumanRoles = []keys.Role{keys.Worker, keys.User, keys.Admin}
	humanRoles          = []keys.Role{keys.User, keys.Admin}
	adminRoles          = []keys.Role{keys.Admin}
	workerRoles         = []keys.Role{keys.Worker}
)

// accessPolicyByMethod has the access policy of every gRPC method. Calls of a method that is not listed are
// rejected.
var accessPolicyByMethod = map[string]rpcAccessPolicy{
	api.Jobs_Status_FullMethodName:             {allowedRoles: workerAndHumanRoles},
	api.Operations_Machine_FullMethodName:      {allowedRoles: workerAndHumanRoles},
	api.Replicas_Held_FullMethodName:           {allowedRoles: workerAndHumanRoles},
	api.Keys_Refresh_FullMethodName:            {allowedRoles: workerAndHumanRoles},
	grpc_health_v1.Health_Check_FullMethodName: {allowedRoles: workerAndHumanRoles},
	grpc_health_v1.Health_Watch_FullMethodName: {allowedRoles: workerAndHumanRoles},
	grpc_health_v1.Health_List_FullMethodName:  {allowedRoles: workerAndHumanRoles},

	api.Jobs_List_FullMethodName:              {allowedRoles: humanRoles},
	api.Jobs_Watch_FullMethodName:             {allowedRoles: humanRoles},
	api.Jobs_Logs_FullMethodName:              {allowedRoles: humanRoles},
	api.Jobs_Rows_FullMethodName:              {allowedRoles: humanRoles},
	api.Experiments_Sweep_FullMethodName:      {allowedRoles: humanRoles},
	api.Experiments_WatchSweep_FullMethodName: {allowedRoles: humanRoles},
	api.Experiments_ListSweeps_FullMethodName: {allowedRoles: humanRoles},
	api.Jobs_Cluster_FullMethodName:           {allowedRoles: humanRoles},
	api.Jobs_MissingShards_FullMethodName:     {allowedRoles: humanRoles},
	api.Jobs_PutShard_FullMethodName:          {allowedRoles: humanRoles},
	api.Patches_KnownImages_FullMethodName:    {allowedRoles: humanRoles},
	api.Patches_PutPatch_FullMethodName:       {allowedRoles: humanRoles},
	api.Storage_Usage_FullMethodName:          {allowedRoles: humanRoles},

	grpc_reflection_v1.ServerReflection_ServerReflectionInfo_FullMethodName:      {allowedRoles: humanRoles},
	grpc_reflection_v1alpha.ServerReflection_ServerReflectionInfo_FullMethodName: {allowedRoles: humanRoles},

	api.Jobs_Submit_FullMethodName:             {allowedRoles: humanRoles, audited: true},
	api.Experiments_SubmitSweep_FullMethodName: {allowedRoles: humanRoles, audited: true},
	api.Places_PlaceSet_FullMethodName:         {allowedRoles: humanRoles, audited: true},

	api.Jobs_Cancel_FullMethodName:              {allowedRoles: humanRoles, ownerOnly: true, audited: true},
	api.Jobs_Pause_FullMethodName:               {allowedRoles: humanRoles, ownerOnly: true, audited: true},
	api.Jobs_Resume_FullMethodName:              {allowedRoles: humanRoles, ownerOnly: true, audited: true},
	api.Controls_UpdateJob_FullMethodName:       {allowedRoles: humanRoles, ownerOnly: true, audited: true},
	api.Controls_CancelJobs_FullMethodName:      {allowedRoles: humanRoles, ownerOnly: true, audited: true},
	api.Experiments_Label_FullMethodName:        {allowedRoles: humanRoles, ownerOnly: true, audited: true},
	api.Jobs_Model_FullMethodName:               {allowedRoles: humanRoles, ownerOnly: true, audited: true},
	api.Experiments_CancelSweep_FullMethodName:  {allowedRoles: humanRoles, ownerOnly: true, audited: true},
	api.Storage_DeleteJobs_FullMethodName:       {allowedRoles: humanRoles, ownerOnly: true, audited: true},
	api.Replicas_FetchCheckpoint_FullMethodName: {allowedRoles: humanRoles, ownerOnly: true, audited: true},

	api.FileNames_PutNames_FullMethodName:   {allowedRoles: humanRoles, ownerOnly: true},
	api.FileNames_FetchNames_FullMethodName: {allowedRoles: humanRoles, ownerOnly: true},

	api.Folds_HeldOut_FullMethodName: {allowedRoles: humanRoles, ownerOnly: true},

	// Users may read the retention policy that deletes their jobs, but may not change it.
	api.Storage_Retain_FullMethodName: {allowedRoles: humanRoles, ownerOnly: true, audited: true},

	api.Operations_Backup_FullMethodName:   {allowedRoles: adminRoles, audited: true},
	api.Jobs_AddReplica_FullMethodName:     {allowedRoles: adminRoles, audited: true},
	api.Jobs_RemoveReplica_FullMethodName:  {allowedRoles: adminRoles, audited: true},
	api.Jobs_TransferLeader_FullMethodName: {allowedRoles: adminRoles, audited: true},
	api.Storage_DeleteData_FullMethodName:  {allowedRoles: adminRoles, audited: true},
	api.Keys_Revoke_FullMethodName:         {allowedRoles: adminRoles, audited: true},

	api.Controls_FindMachines_FullMethodName: {allowedRoles: adminRoles},
	api.Controls_ChangeDrains_FullMethodName: {allowedRoles: adminRoles, audited: true},

	// Users may create join tokens only for themselves. The handler checks that.
	api.People_CreatePersonalToken_FullMethodName: {allowedRoles: humanRoles, audited: true},

	api.Tokens_EnableTokens_FullMethodName: {allowedRoles: adminRoles, audited: true},
	api.Tokens_CreateToken_FullMethodName:  {allowedRoles: adminRoles, audited: true},
	api.Tokens_Evict_FullMethodName:        {allowedRoles: adminRoles, audited: true},
	api.Tokens_ListTokens_FullMethodName:   {allowedRoles: adminRoles},
	// The requests of RevokeTokens and Admit can contain a token's secret, so their handlers write the
	// audit log themselves.
	api.Tokens_RevokeTokens_FullMethodName: {allowedRoles: adminRoles},
	api.Tokens_Admit_FullMethodName:        {},

	api.Replicas_FetchGradient_FullMethodName: {allowedRoles: workerRoles},
	api.Examples_FetchExamples_FullMethodName: {allowedRoles: workerRoles},
	api.Places_FindSet_FullMethodName:         {allowedRoles: workerRoles},
	api.Features_ShareFeatures_FullMethodName: {allowedRoles: workerRoles},
	api.Swarms_JoinSwarm_FullMethodName:       {allowedRoles: workerRoles},
	api.Replicas_FetchState_FullMethodName:    {allowedRoles: workerRoles},

	api.Replicas_Acknowledge_FullMethodName: {},
	api.Replicas_FetchRows_FullMethodName:   {},
	api.Replicas_FetchLog_FullMethodName:    {},
	api.Shards_StoreManifest_FullMethodName: {},
	api.Shards_StoreShard_FullMethodName:    {},
	api.Shards_Lacking_FullMethodName:       {},
	api.Patches_StorePatch_FullMethodName:   {},
	api.Patches_FetchPatches_FullMethodName: {},
	api.FileNames_StoreNames_FullMethodName: {},
	api.Disks_Space_FullMethodName:          {},
	api.Disks_Collect_FullMethodName:        {},

	// FetchShard needs no ownership check: a caller can learn a shard's digest only from the dataset's
	// manifest, and FetchManifest checks the owner.
	api.Shards_FetchManifest_FullMethodName: {allowedRoles: workerAndHumanRoles, ownerOnly: true},
	api.Shards_FetchShard_FullMethodName:    {allowedRoles: workerAndHumanRoles},
}
