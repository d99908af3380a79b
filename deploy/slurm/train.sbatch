#!/bin/bash
# Trains one run on all nodes of a job. Give it the flags of `coordinator train`, with an --out on a
# shared file system. Options before the file's name override those below:
#
#   sbatch --nodes=8 --time=12:00:00 train.sbatch --data photos --pretrained --out runs/photos
#
#SBATCH --job-name=convoy
#SBATCH --nodes=3
#SBATCH --ntasks-per-node=1
#SBATCH --exclusive
#SBATCH --mem=0
#SBATCH --time=04:00:00
#SBATCH --signal=USR1@120
#SBATCH --requeue
#SBATCH --open-mode=append

# The other tasks go on if one is killed. If a node fails, Slurm requeues the job. Do not add --no-kill:
# after the loss of the first node, such a job can stay idle until its time limit.
# Some releases of srun do not inherit --cpus-per-task.
srun --kill-on-bad-exit=0 --wait=0 ${SLURM_CPUS_PER_TASK:+--cpus-per-task="$SLURM_CPUS_PER_TASK"} \
	coordinator train --distributed "$@"
code=$?

# 130: the signal before the time limit has saved the step. Slurm itself requeues a job only after
# pre-emption or the failure of a node.
if [ "$code" -eq 130 ]; then
	scontrol requeue "$SLURM_JOB_ID"
fi
exit "$code"
