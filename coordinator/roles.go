package coordinator

import (
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1alpha"

	"convoy/api"
	"convoy/keys"
)

// permit says who may make a call in a cluster with keys. Coordinators may make all, since they
// forward them.
type permit struct {
	roles  []keys.Role
	own    bool // users only for their own job, sweep or data set
	logged bool // with the caller's name
}

var (
	everybody = []keys.Role{keys.Worker, keys.User, keys.Admin}
	people    = []keys.Role{keys.User, keys.Admin}
	admins    = []keys.Role{keys.Admin}
	machines  = []keys.Role{keys.Worker}
)

// permits has all calls. One that is missing here is refused.
var permits = map[string]permit{
	api.Jobs_Status_FullMethodName:             {roles: everybody},
	api.Operations_Machine_FullMethodName:      {roles: everybody},
	api.Replicas_Held_FullMethodName:           {roles: everybody},
	api.Keys_Refresh_FullMethodName:            {roles: everybody},
	grpc_health_v1.Health_Check_FullMethodName: {roles: everybody},
	grpc_health_v1.Health_Watch_FullMethodName: {roles: everybody},
	grpc_health_v1.Health_List_FullMethodName:  {roles: everybody},

	api.Jobs_List_FullMethodName:              {roles: people},
	api.Jobs_Watch_FullMethodName:             {roles: people},
	api.Jobs_Logs_FullMethodName:              {roles: people},
	api.Jobs_Rows_FullMethodName:              {roles: people},
	api.Experiments_Sweep_FullMethodName:      {roles: people},
	api.Experiments_WatchSweep_FullMethodName: {roles: people},
	api.Experiments_ListSweeps_FullMethodName: {roles: people},
	api.Jobs_Cluster_FullMethodName:           {roles: people},
	api.Jobs_MissingShards_FullMethodName:     {roles: people},
	api.Jobs_PutShard_FullMethodName:          {roles: people},
	api.Patches_KnownImages_FullMethodName:    {roles: people},
	api.Patches_PutPatch_FullMethodName:       {roles: people},
	api.Storage_Usage_FullMethodName:          {roles: people},

	grpc_reflection_v1.ServerReflection_ServerReflectionInfo_FullMethodName:      {roles: people},
	grpc_reflection_v1alpha.ServerReflection_ServerReflectionInfo_FullMethodName: {roles: people},

	api.Jobs_Submit_FullMethodName:             {roles: people, logged: true},
	api.Experiments_SubmitSweep_FullMethodName: {roles: people, logged: true},
	api.Places_PlaceSet_FullMethodName:         {roles: people, logged: true},

	api.Jobs_Cancel_FullMethodName:              {roles: people, own: true, logged: true},
	api.Jobs_Pause_FullMethodName:               {roles: people, own: true, logged: true},
	api.Jobs_Resume_FullMethodName:              {roles: people, own: true, logged: true},
	api.Experiments_Label_FullMethodName:        {roles: people, own: true, logged: true},
	api.Jobs_Model_FullMethodName:               {roles: people, own: true, logged: true},
	api.Experiments_CancelSweep_FullMethodName:  {roles: people, own: true, logged: true},
	api.Storage_DeleteJobs_FullMethodName:       {roles: people, own: true, logged: true},
	api.Replicas_FetchCheckpoint_FullMethodName: {roles: people, own: true, logged: true},

	api.FileNames_PutNames_FullMethodName:   {roles: people, own: true},
	api.FileNames_FetchNames_FullMethodName: {roles: people, own: true},

	api.Folds_HeldOut_FullMethodName: {roles: people, own: true},

	// Users may see the policy that deletes their jobs, but not change it.
	api.Storage_Retain_FullMethodName: {roles: people, own: true, logged: true},

	api.Operations_Backup_FullMethodName:   {roles: admins, logged: true},
	api.Jobs_AddReplica_FullMethodName:     {roles: admins, logged: true},
	api.Jobs_RemoveReplica_FullMethodName:  {roles: admins, logged: true},
	api.Jobs_TransferLeader_FullMethodName: {roles: admins, logged: true},
	api.Storage_DeleteData_FullMethodName:  {roles: admins, logged: true},
	api.Keys_Revoke_FullMethodName:         {roles: admins, logged: true},

	// Users may make tokens only for themselves, which the handler checks.
	api.People_CreatePersonalToken_FullMethodName: {roles: people, logged: true},

	api.Tokens_EnableTokens_FullMethodName: {roles: admins, logged: true},
	api.Tokens_CreateToken_FullMethodName:  {roles: admins, logged: true},
	api.Tokens_Evict_FullMethodName:        {roles: admins, logged: true},
	api.Tokens_ListTokens_FullMethodName:   {roles: admins},
	// These two may have a token's secret, so their handlers write the audit log.
	api.Tokens_RevokeTokens_FullMethodName: {roles: admins},
	api.Tokens_Admit_FullMethodName:        {},

	api.Replicas_FetchGradient_FullMethodName: {roles: machines},
	api.Examples_FetchExamples_FullMethodName: {roles: machines},
	api.Places_FindSet_FullMethodName:         {roles: machines},
	api.Features_ShareFeatures_FullMethodName: {roles: machines},
	api.Swarms_JoinSwarm_FullMethodName:       {roles: machines},
	api.Replicas_FetchState_FullMethodName:    {roles: machines},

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

	// Only a set's manifest has the digests that name its shards.
	api.Shards_FetchManifest_FullMethodName: {roles: everybody, own: true},
	api.Shards_FetchShard_FullMethodName:    {roles: everybody},
}
