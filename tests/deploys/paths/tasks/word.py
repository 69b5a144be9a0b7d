from pyinfra import host
from pyinfra.operations import files

files.file(name="Included", path=f"/srv/trial/{host.data.word}")
