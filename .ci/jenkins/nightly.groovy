// Every night: each role on each distribution that is proved, then all tests.
timeout(time: 20, unit: 'HOURS') {  // with the wait for an agent
    node('primetime') {
        timestamps {
            checkout scm
            try {
                stage('matrix') {
                    timeout(time: 60, unit: 'MINUTES') {
                        sh 'bin/primetime validate --on bookworm,trixie --junit reports/validate.xml'
                    }
                }
                stage('all') {
                    timeout(time: 18, unit: 'HOURS') {
                        sh '.ci/run'
                        sh '.ci/run --release --junit reports'
                    }
                }
            } finally {
                junit allowEmptyResults: true, testResults: 'reports/*.xml'
            }
        }
    }
}
