title: The file service keeps its files only until it restarts
values: [storage.enabled=true]
patches:
  - file: platform/chart/files/fileservice/fileservice.py
    old: shutil.rmtree(Handler.unfinished,
    new: shutil.rmtree(Handler.folder,
experiment: fileservice-kill
breaks: uploads-lose-nothing
verdict: unknown
because: not read completely.*503.*/chunks/
