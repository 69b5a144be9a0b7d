// Every night: each role on each distribution that is proved, then all that takes long.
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
                timeout(time: 12, unit: 'HOURS') {
                    sh '.ci/run --all --seed=$BUILD_NUMBER --junit reports'
                }
            }
        } finally {
            junit allowEmptyResults: true, testResults: 'reports/*.xml'
        }
    }
}
