// Runs the steps of .ci/run as separate stages. CONTRIBUTING.md describes them.
// The agent is a Debian machine with root and 2 cores: it makes hosts of its own.
timeout(time: 20, unit: 'HOURS') {  // with the wait for an agent
    node('primetime') {
        timestamps {
            checkout scm
            // This folder has keys too, so only the results of rehearsals are archived from it.
            withEnv(["PRIMETIME_HOME=${env.WORKSPACE}/home"]) {
                try {
                    stage('checks') {
                        sh '.ci/run --lint'
                    }
                    for (shard in ['services', 'quick', 'hosts']) {
                        stage(shard) {
                            timeout(time: 60, unit: 'MINUTES') {
                                sh ".ci/run --shard ${shard} --junit reports/${shard}"
                            }
                        }
                    }
                    stage('validate') {
                        timeout(time: 60, unit: 'MINUTES') {
                            // A plain git source sets no CHANGE_TARGET.
                            def since = env.BRANCH_NAME == 'main' ? '' : ' --changed-since "origin/${CHANGE_TARGET:-main}"'
                            sh "bin/primetime validate --on bookworm,trixie --junit reports/validate.xml${since}"
                        }
                    }
                } finally {
                    junit allowEmptyResults: true, testResults: 'reports/**/*.xml'
                    archiveArtifacts allowEmptyArchive: true, artifacts: 'home/runs/**/certificate.*'
                }
            }
        }
    }
}
