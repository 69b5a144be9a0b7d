"""Tells a project's roles from its other folders."""

from primetime.rolespec import role_folders


def test_a_folder_with_only_alerts_is_no_role(tmp_path, monkeypatch):
    monkeypatch.setattr(role_folders, "project", lambda: tmp_path)
    for name in ("video/alerts.py", "sessions/alerts.py", "sessions/deploy.py", "cache/alerts.py", "cache/settings.py"):
        file = tmp_path / "roles" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    assert role_folders.only_alerts() == ["video"]
